"""Seeds with a key, relayed machines, and the frames of the relay."""

import client
import noise
from net import PEER, ms, wait_until

ADDRESS = "[febf:1:2:3::]:6001"
# A seed says `starting` for twice the sum of these times.
SHORT_START = {"seed__verify_connect": ms(2000), "seed__verify_reply": ms(1000)}


def start_seeds(net, n=1, **settings):
    net.set_up(n, **settings)
    net.set_key(noise.make_key())
    return [net.seed(i) for i in range(n)]


def machine(net, name, relay="yes", settings=None, **how):
    return net.peer(settings={"peer.name": name, "store.use_relay": relay, **(settings or {})},
                    **how)


def wait_answers(net, *names):
    """Waits until a query succeeds with an answer from each of these machines."""
    def answered():
        done = net.run(PEER, "-c", str(net.config), *net.options({}), "--query", "ping")
        print(done.stderr.decode())
        out = done.stdout.decode()
        return done.returncode == 0 and all(out.count(n) == names.count(n) for n in names)
    wait_until(answered, what=f"answers of {names}")


def tell(seed, kind, **fields):
    conn = client.Conn(seed.address)
    conn.send_bytes(client.frame({"type": kind, **fields}))
    return conn


def listen(seed, address=ADDRESS, incarnation=1, **fields):
    return tell(seed, "Listen", address=address, incarnation=incarnation, timeout_ms=60000,
                **fields)


def wait_started(*seeds):
    """Waits until the seeds no longer expect lines to return."""
    def verdict(seed):
        with tell(seed, "Connect", address="[febf:9::]:6001") as call:
            return call.recv()["verdict"]
    wait_until(lambda: all(verdict(seed) == "unknown" for seed in seeds), 20)
