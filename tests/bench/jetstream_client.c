/* A minimal client of NATS JetStream on 127.0.0.1, for durable.py.
 *
 *   jetstream_client send PORT SUBJECT
 *     publishes each line of stdin, and exits when all are acknowledged
 *   jetstream_client receive PORT SUBJECT
 *     prints the messages of a push consumer, and answers its flow control
 *
 * Both read and write in batches. Any refusal ends the program with status 1.
 */
#include "floor.h"

#define WINDOW                                                        \
	4000 /* unacknowledged messages; one read of stdin may follow \
	      */
#define ACK_SUBJECT "a"
#define CONTROL_MAX 512

struct client {
	int fd;
	bool sends;
	size_t pending;
	struct bytes in, out, text;
};

static void refused(const char *text, size_t n)
{
	fprintf(stderr, "jetstream_client: %.*s\n", (int)n, text);
	exit(1);
}

static void add_text(struct client *c, const char *text)
{
	bytes_add(&c->out, text, strlen(text));
}

static void flush(struct client *c)
{
	if (!write_whole(c->fd, c->out.at, c->out.n))
		die("server");
	c->out.n = 0;
}

/* "HMSG SUBJECT SID [REPLY] HEADER TOTAL": a heartbeat, or flow control. */
static void on_status(struct client *c, const char *line, size_t n)
{
	const char *reply = memmem(line, n, "$JS.FC.", 7);

	if (reply == NULL)
		return;
	add_text(c, "PUB ");
	bytes_add(&c->out, reply, strcspn(reply, " \r\n"));
	add_text(c, " 0\r\n\r\n");
}

static void on_ack(struct client *c, const char *body, size_t n)
{
	if (memmem(body, n, "\"error\"", 7) || !memmem(body, n, "\"seq\"", 5))
		refused(body, n);
	c->pending--;
}

/* Handles one operation. Returns its length, or 0 if it is incomplete. */
static size_t parse(struct client *c, const char *p, size_t n)
{
	const char *end = memchr(p, '\n', n), *blank;
	size_t line, size;

	if (end == NULL)
		return 0;
	line = (size_t)(end + 1 - p);
	if (p[0] == '-')
		refused(p, line);
	if (p[0] == 'P' && p[1] == 'I')
		add_text(c, "PONG\r\n");
	blank = memrchr(p, ' ', line);
	if (blank == NULL || (p[0] != 'M' && p[0] != 'H'))
		return line;
	size = strtoul(blank, NULL, 10);
	if (n - line < size + 2)
		return 0;
	if (c->sends)
		on_ack(c, p + line, size);
	else if (p[0] == 'H')
		on_status(c, p, line);
	else
		bytes_add(&c->text, p + line, size);
	return line + size + 2;
}

static void read_server(struct client *c)
{
	size_t at = 0, n;

	if (!bytes_fill(&c->in, c->fd, ROOM_BYTES))
		die("the server closed the connection");
	while ((n = parse(c, c->in.at + at, c->in.n - at)) > 0)
		at += n;
	bytes_drop(&c->in, at);
	flush(c);
	print_lines(&c->text);
}

static void publish(struct client *c, const char *subject, struct bytes *lines)
{
	size_t at = 0;
	const char *end;

	while ((end = memchr(lines->at + at, '\n', lines->n - at)) != NULL) {
		size_t n = (size_t)(end + 1 - (lines->at + at));
		char head[CONTROL_MAX];

		snprintf(head, sizeof head, "PUB %s " ACK_SUBJECT " %zu\r\n",
			 subject, n);
		add_text(c, head);
		bytes_add(&c->out, lines->at + at, n);
		add_text(c, "\r\n");
		c->pending++;
		at += n;
	}
	bytes_drop(lines, at);
	flush(c);
}

int main(int argc, char **argv)
{
	static struct client c;
	static struct bytes lines;

	if (argc != 4)
		return 2;
	c.sends = strcmp(argv[1], "send") == 0;
	c.fd = tcp_dial((int)strtol(argv[2], NULL, 10));
	add_text(&c, "CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB ");
	add_text(&c, c.sends ? ACK_SUBJECT : argv[3]);
	add_text(&c, " 1\r\n");
	flush(&c);
	while (c.sends && bytes_fill(&lines, STDIN_FILENO, LINE_BYTES)) {
		publish(&c, argv[3], &lines);
		while (c.pending >= WINDOW)
			read_server(&c);
	}
	while (!c.sends || c.pending > 0)
		read_server(&c);
	return 0;
}
