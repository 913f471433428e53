/* The store for etcd. Its setting is a port on 127.0.0.1.
 *
 * Speaks just enough gRPC (HTTP/2 and protobuf) for one call at a time, because
 * etcd has no C library and its JSON gateway would slow it. Reads are
 * "serializable": like the other stores, the server answers without a quorum.
 */
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store.h"

enum { FRAME_HEAD = 9, MESSAGE_HEAD = 5, MAX_BYTES = 16384 };
enum {
	DATA = 0,
	HEADERS = 1,
	RESET = 3,
	SETTINGS = 4,
	PING = 6,
	GOAWAY = 7,
	WINDOW = 8
};
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4 };
/* The field numbers of etcd's rpc.proto and kv.proto. */
enum {
	KEY = 1,
	PUT_VALUE = 2,
	RANGE_END = 2,
	RANGE_SERIALIZABLE = 7,
	RANGE_PAIRS = 2
};
enum {
	WATCH_CREATE = 1,
	WATCH_START = 3,
	WATCH_EVENTS = 11,
	EVENT_PAIR = 2,
	PAIR_VALUE = 5
};

struct buffer {
	size_t size;
	unsigned char bytes[MAX_BYTES];
};

struct span {
	const unsigned char *at, *end;
};

struct connection {
	FILE *in;
	uint32_t stream;
	struct buffer out, reply;
};

static struct connection server;

static void append(struct buffer *b, const void *data, size_t size)
{
	if (size > MAX_BYTES - b->size)
		errx(1, "a message is too long");
	memcpy(b->bytes + b->size, data, size);
	b->size += size;
}

/* --- protobuf --- */

static void append_field(struct buffer *b, int number, const void *data,
			 size_t size)
{
	unsigned char head[] = { number << 3 | 2, size | 128, size >> 7 };

	append(b, head, sizeof head);
	append(b, data, size);
}

static uint64_t read_varint(struct span *s)
{
	uint64_t value = 0;

	for (int shift = 0; shift < 64 && s->at < s->end; shift += 7) {
		value |= (uint64_t)(*s->at & 127) << shift;
		if (*s->at++ < 128)
			return value;
	}
	errx(1, "a reply is damaged");
}

/* Advances past the next field of bytes with that number. False if there is
 * none. */
static bool next_field(struct span *s, unsigned number, struct span *field)
{
	while (s->at < s->end) {
		uint64_t tag = read_varint(s), size = read_varint(s);

		if ((tag & 7) == 0) /* an integer */
			continue;
		if (size > (size_t)(s->end - s->at))
			errx(1, "a reply is damaged");
		*field = (struct span){ s->at, s->at + size };
		s->at = field->end;
		if (tag >> 3 == number)
			return true;
	}
	return false;
}

/* Passes on the value of each key-value pair in the fields with that number. */
static int give(struct span s, unsigned number, value_callback *take)
{
	struct span pair, value;
	int count = 0;

	for (; next_field(&s, number, &pair) &&
	       next_field(&pair, PAIR_VALUE, &value);
	     count++)
		take(value.at, (size_t)(value.end - value.at));
	return count;
}

/* --- HTTP/2 --- */

static void begin_frame(struct connection *c, int type, int flags, size_t size)
{
	unsigned char head[] = { 0, size >> 8, size, type, flags };
	uint32_t stream =
		htonl(type == DATA || type == HEADERS ? c->stream : 0);

	append(&c->out, head, sizeof head);
	append(&c->out, &stream, sizeof stream);
}

static void append_frame(struct connection *c, int type, int flags,
			 const void *data, size_t size)
{
	begin_frame(c, type, flags, size);
	append(&c->out, data, size);
}

static void flush(struct connection *c)
{
	if (write(fileno(c->in), c->out.bytes, c->out.size) !=
	    (ssize_t)c->out.size)
		err(1, "cannot write to etcd");
	c->out.size = 0;
}

static void dial(struct connection *c, const char *port)
{
	static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
	static const unsigned char initial_window[] = {
		0, 4, 64, 0, 0, 0
	}; /* 1 GiB */
	struct sockaddr_in to = { .sin_family = AF_INET,
				  .sin_port = htons(
					  (uint16_t)strtoul(port, NULL, 10)),
				  .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM, 0), yes = 1;

	if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof to) != 0 ||
	    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes) != 0)
		err(1, "cannot connect to etcd");
	c->in = fdopen(fd, "r");
	if (!c->in)
		errx(1, "out of memory");
	c->stream = 1;
	append(&c->out, preface, strlen(preface));
	append_frame(c, SETTINGS, 0, initial_window, sizeof initial_window);
	append_frame(c, WINDOW, 0, initial_window + 2, 4);
}

/* Reads a frame, and adds its data to the reply. Returns whether it ends the
 * call. */
static bool read_frame(struct connection *c)
{
	unsigned char head[FRAME_HEAD], body[MAX_BYTES];
	size_t size;

	if (fread(head, sizeof head, 1, c->in) != 1 || head[3] == GOAWAY)
		errx(1, "etcd ended the call");
	size = (size_t)head[0] << 16 | (size_t)head[1] << 8 | head[2];
	if (size > sizeof body || fread(body, 1, size, c->in) != size)
		errx(1, "a frame is damaged");
	/* A reset with the code 0 may follow a complete reply (RFC 9113, 8.1).
	 */
	if (head[3] == RESET && size == 4 && body[3] != 0)
		errx(1, "etcd reset the call with the code %d", body[3]);
	if (head[3] == DATA)
		append(&c->reply, body, size);
	if ((head[3] == SETTINGS || head[3] == PING) && !(head[4] & ACK)) {
		append_frame(c, head[3], ACK, body, head[3] == PING ? size : 0);
		flush(c);
	}
	return head[3] == HEADERS && head[4] & END_STREAM;
}

/* --- gRPC --- */

static void send_request(struct connection *c, const char *path,
			 const struct buffer *b, int flags)
{
	unsigned char head[MESSAGE_HEAD] = { 0, 0, 0, b->size >> 8, b->size };
	char headers[128];
	/* HPACK: POST, http, an authority, the path and the content type. */
	int size = snprintf(headers, sizeof headers,
			    "\203\206\001\001x\004%c%s\017\020\020%s",
			    (int)strlen(path), path, "application/grpc");

	c->stream += 2;
	append_frame(c, HEADERS, END_HEADERS, headers, (size_t)size);
	begin_frame(c, DATA, flags, sizeof head + b->size);
	append(&c->out, head, sizeof head);
	append(&c->out, b->bytes, b->size);
	flush(c);
}

/* Returns the one message that was read. It is valid until the next read. */
static struct span take_reply(struct connection *c)
{
	const unsigned char *bytes = c->reply.bytes;
	size_t size = c->reply.size;

	if (size != MESSAGE_HEAD + ((size_t)bytes[3] << 8 | bytes[4]))
		errx(1, "etcd refused the call");
	c->reply.size = 0;
	return (struct span){ bytes + MESSAGE_HEAD, bytes + size };
}

static struct span call(struct connection *c, const char *path,
			const struct buffer *request)
{
	send_request(c, path, request, END_STREAM);
	while (!read_frame(c))
		continue;
	return take_reply(c);
}

static struct span next_message(struct connection *c)
{
	while (c->reply.size == 0)
		if (read_frame(c))
			errx(1, "etcd ended the watch");
	return take_reply(c);
}

/* --- the store --- */

static void begin_request(struct buffer *request, const char *key)
{
	request->size = 0;
	append_field(request, KEY, key, strlen(key));
}

/* Reads the keys from `key` up to `end`, or `key` alone if `end` is empty.
 * Returns how many. */
static int range(struct connection *c, const char *key, const char *end,
		 value_callback *take)
{
	static const unsigned char serializable[] = { RANGE_SERIALIZABLE << 3,
						      1 };
	struct buffer request;

	begin_request(&request, key);
	if (*end)
		append_field(&request, RANGE_END, end, strlen(end));
	append(&request, serializable, sizeof serializable);
	return give(call(c, "/etcdserverpb.KV/Range", &request), RANGE_PAIRS,
		    take);
}

void store_open(const char *setting)
{
	dial(&server, setting);
}

void store_put(const char *key, const void *data, size_t size)
{
	struct buffer request;

	begin_request(&request, key);
	append_field(&request, PUT_VALUE, data, size);
	call(&server, "/etcdserverpb.KV/Put", &request);
}

void store_get(const char *key, value_callback *take)
{
	if (range(&server, key, "", take) != 1)
		errx(1, "%s has no value", key);
}

void store_list(const char *parent, value_callback *take)
{
	char first[64], end[64];

	snprintf(first, sizeof first, "%s.", parent);
	snprintf(end, sizeof end, "%s%c", parent, '.' + 1);
	range(&server, first, end, take);
}

void store_follow(const char *setting, const char *key, value_callback *take)
{
	static const unsigned char from_first_revision[] = { WATCH_START << 3,
							     1 };
	static struct connection follower;
	struct buffer create, request = { 0 };

	dial(&follower, setting);
	begin_request(&create, key);
	append(&create, from_first_revision, sizeof from_first_revision);
	append_field(&request, WATCH_CREATE, create.bytes, create.size);
	send_request(&follower, "/etcdserverpb.Watch/Watch", &request, 0);
	for (;;) {
		struct span message = next_message(&follower), event;

		while (next_field(&message, WATCH_EVENTS, &event))
			give(event, EVENT_PAIR, take);
	}
}
