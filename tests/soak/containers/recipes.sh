# shellcheck shell=bash
# Takes each recipe of docs/rollouts.md through its life on one machine: a failed first push,
# the installation, a change, a failed later push, and the removal. After each of them, the
# service itself is asked. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets the others

# write_files HEADING: follows the recipe, but pushes only the scripts for its steps.
write_files() { as_ann "$(recipe "$1" | sed '/^seedpeer-deploy /{/\.sh --sign/!d}')"; }

# rejected PATTERN TARGET SOURCE: the push fails with this error, and its rollback does not.
rejected() {
	fails_with "$1" push "${@:2}"
	! grep 'NOT restored' "$WORK/said"
}

# unhealthy TARGET SOURCE: `health` fails. A short timeout saves waiting for it.
unhealthy() {
	as_ann "mkdir -p short; { grep -v ^timeout $1; echo 'timeout = 5'; } >short/$1"
	rejected 'health: .*; restored' "short/$1" "$2"
}

# prints TEXT SCRIPT: the script prints these words, when root runs it in ann's home.
prints() {
	local words
	words=$(on alpha "cd ~ann; $2" | xargs)
	[ "$words" = "$1" ] || { echo "expected '$1', not '$words', from: $2"; false; }
}

# accepts NAMES TEST: of `one` and `two` as $name, exactly these pass the test.
accepts() { prints "$1" "for name in one two; do if $2 &>/dev/null; then echo \$name; fi; done"; }

# answers TEXT URL: the text is `closed` if nothing listens.
answers() { prints "$1" "curl -s $2 || { [ \$? = 7 ]; echo closed; }"; }

create_identities() {
	as_ann 'for name in one two; do
			ssh-keygen -q -t ed25519 -N "" -C $name -f $name
			openssl req -x509 -newkey ed25519 -nodes -subj /O=$name/CN=localhost \
				-keyout $name.key -out $name.crt 2>/dev/null
		done'
}

site_recipe() {
	write_files '3. Push a target'
	as_ann 'cp -r site taken; sed -i "s/listen/listen 22; &/" taken/site.conf'
	rejected reload: site.target taken
	answers closed localhost:8000
	answers welcome localhost
	follow '3. Push a target'
	answers 'version 1' localhost:8000
	as_ann 'sed -i "s/version 1/version 2/" site/site.conf'
	push site.target site
	answers 'version 2' localhost:8000
	rejected reload: site.target taken
	answers 'version 2' localhost:8000
	push site.target --remove
	answers closed localhost:8000
	answers welcome localhost
}

presents() { accepts "$1" 'curl -f --cacert $name.crt https://localhost/'; }

certificate_recipe() {
	local heading='A certificate with an encrypted key'
	collect_recipients
	as_ann 'cp one.key key.pem; cp two.crt site/cert.pem'
	fails_with 'check: .*mismatch.*; restored' follow "$heading"
	answers closed https://localhost
	as_ann 'cp one.crt site/cert.pem'
	follow "$heading"
	presents one
	as_ann 'cp two.key key.pem; cp two.crt site/cert.pem'
	follow "$heading"
	presents two
	as_ann 'cp one.crt site/cert.pem'
	rejected 'check: .*mismatch' site.target site
	on alpha 'systemctl restart nginx'
	presents two
	push site.target --remove
	answers closed https://localhost
	answers welcome localhost
	on alpha '! grep -rF -- "$(sed -n 2p ~ann/two.key)" /etc /var/lib/seedpeer*'
}

logs_in() { accepts "$1" 'ssh -o BatchMode=yes -o IdentitiesOnly=yes -i $name localhost true'; }

# keys_recipe: the mistake is a private key in place of the public one.
keys_recipe() {
	write_files 'SSH keys'
	rejected prepare: keys.target one
	on alpha 'ssh -o BatchMode=yes localhost true'
	as_ann 'cat one.pub two.pub >authorized_keys'
	follow 'SSH keys'
	logs_in 'one two'
	push keys.target two.pub
	logs_in two
	rejected prepare: keys.target one
	logs_in two
	push keys.target --remove
	logs_in ''
}

sudo_permits() { prints "$1" 'sudo -l -U ann | sed -n "s/.*systemctl //p"; visudo -cq'; }

sudoers_recipe() {
	write_files Sudoers
	as_ann 'sed "p; s/ = / /" operators >typo'
	rejected prepare: sudoers.target typo
	sudo_permits ''
	follow Sudoers
	sudo_permits 'reload nginx'
	as_ann 'sed -i s/reload/restart/ operators'
	push sudoers.target operators
	sudo_permits 'restart nginx'
	rejected prepare: sudoers.target typo
	sudo_permits 'restart nginx'
	push sudoers.target --remove
	sudo_permits ''
}

# trusts NAMES: programs use either the bundle or the folder of links.
trusts() {
	accepts "$1" 'openssl verify -no-CAstore -no-CApath -CAfile /etc/ssl/certs/ca-certificates.crt $name.crt'
	accepts "$1" 'openssl verify -no-CAstore -no-CAfile -CApath /etc/ssl/certs $name.crt'
	prints '' 'find /etc/ssl/certs -xtype l'
}

ca_recipe() {
	on alpha 'sed -i "\$!d" /etc/ca-certificates.conf' # one public authority is faster
	write_files 'A CA bundle'
	as_ann 'mkdir binary damaged; cp one.crt two.crt ca; sed 3d one.crt >damaged/one.crt
		openssl x509 -in one.crt -outform DER -out binary/one.crt'
	rejected prepare: ca.target binary
	trusts ''
	follow 'A CA bundle'
	trusts 'one two'
	as_ann 'rm ca/one.crt'
	push ca.target ca
	trusts two
	rejected prepare: ca.target damaged
	trusts two
	push ca.target --remove
	trusts ''
}

location_is() { prints "$1" 'systemd-run -qP -p EnvironmentFile=-/etc/default/location env | sed -n s/^LOCATION=//p'; }

setting_recipe() {
	write_files 'A setting that differs by machine'
	as_ann 'grep -v alpha locations >others'
	rejected prepare: location.target others
	location_is ''
	follow 'A setting that differs by machine'
	location_is 17
	as_ann 'sed -i s/17/19/ locations'
	push location.target locations
	location_is 19
	rejected prepare: location.target others
	location_is 19
	push location.target --remove
	location_is ''
}

app_is_gone() {
	prints '' 'pgrep -x app || :; find /opt /etc/systemd/system -name app -o -name app.service'
}

# release_recipe: one bad release has no unit, one runs on the wrong port, and 1.6 crashes.
release_recipe() {
	build_releases 1kB
	write_files 'A release'
	as_ann 'cp -r app-1.5 wrong-port; sed -i s/8080/8088/ wrong-port/app.conf
		sed -i "/^.Unit/a Description=older" app-1.4/app.service'
	rejected prepare: app.target site
	app_is_gone
	unhealthy app.target wrong-port
	app_is_gone
	follow 'A release'
	answers 1.5 localhost:8080
	follow 'Going back'
	answers 1.4 localhost:8080
	unhealthy app.target app-1.6
	answers 1.4 localhost:8080
	prints 'older enabled' 'systemctl show -P Description app; systemctl is-enabled app'
	push app.target --remove
	app_is_gone
}

# signers_recipe: ci is admitted and revoked. No push may lock out its own signer.
signers_recipe() {
	local heading='From a laptop or CI'
	on alpha 'cp .ssh/known_hosts ~ann/.ssh; cp ~ann/keys.pub ~ann/.ssh/authorized_keys'
	write_files 'Changing signers'
	as_ann 'grep -v " ann$" signers >without-ann; grep -v " ci$" signers >without-ci'
	rejected signature: signers.target without-ann
	fails_with signature: follow "$heading"
	app_is_gone
	follow 'Changing signers'
	follow "$heading"
	answers 1.5 localhost:8080
	push signers.target without-ci
	rejected signature: signers.target without-ann
	rejected sign signers.target --remove
	push app.target app-1.4
	fails_with signature: follow "$heading"
	answers 1.4 localhost:8080
}

# upload NAME: nginx stores it, as www-data.
upload() { on alpha "echo $1 | curl -fsS -T - localhost/wiki/uploads/$1"; }

data_recipe() {
	local heading='An application with its own data' aside
	on alpha 'sed -i "s/try_files.*/dav_methods PUT;/" /etc/nginx/sites-available/default
		systemctl restart nginx'
	as_ann 'mkdir wiki no-index; echo 1 | tee wiki/index.html >no-index/other.html'
	write_files "$heading"
	unhealthy wiki.target no-index
	answers 404 '-o /dev/null -w %{http_code} localhost/wiki/other.html'
	follow "$heading"
	upload a
	follow "$heading"
	answers '1 a' 'localhost/wiki/{,uploads/a}'
	as_ann 'echo 2 >wiki/index.html'
	push wiki.target wiki
	upload b
	unhealthy wiki.target no-index
	upload c
	answers '2 a b c' 'localhost/wiki/{,uploads/{a,b,c}}'
	on alpha 'echo note >/var/www/html/wiki/note'
	aside=$(push wiki.target --remove --json | sed -n 's/.*"aside":"\([^"]*\)".*/\1/p')
	answers 404 '-o /dev/null -w %{http_code} localhost/wiki/index.html'
	answers 'a b c' 'localhost/wiki/uploads/{a,b,c}'
	prints note "find '$aside' -name note -exec cat {} +"
}

recipes() {
	local name
	new_machines alpha
	install_package alpha "$package"
	on alpha 'seedpeer-peer init alpha --tag role=web'
	set_up_agents
	create_identities
	for name in site keys sudoers ca setting release signers certificate data; do
		"${name}_recipe"
		echo "== the $name recipe passed after $SECONDS s"
	done
}
