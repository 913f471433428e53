#include "wire/edge_gate.h"

#include "base/ascii.h"
#include "base/topic.h"
#include "wire/key_scope.h"

#include <string.h>

#define NOT_ITS_ADDRESS "an edge states another's address"
#define NOT_ITS_NAME "an edge states another's name"
#define NOT_AN_EDGE "a full member states an edge's address, which has port 1"
#define OTHER_EDGE "an edge names another edge"

/* Returns NULL if the frame counts. */
typedef const char *rule(const struct edge_bond *b, struct message *m);

/* `about` is a name and tags (base/about.h). */
static bool has_own_name(const struct edge_bond *b, const char *about)
{
	return edge_has_name(b, about, strcspn(about, " "));
}

/* For a frame in which the sender may leave its name out. */
static const char *check_sender(const struct edge_bond *b,
				const struct identity *id, const char *about)
{
	if (!edge_has_address(b, &id->addr))
		return NOT_ITS_ADDRESS;
	return *about == '\0' || has_own_name(b, about) ? nullptr
							: NOT_ITS_NAME;
}

static const char *check_target(const struct edge_bond *b, const struct addr *a)
{
	return addr_is_edge(a) && !edge_has_address(b, a) ? OTHER_EDGE
							  : nullptr;
}

static const char *as_it_is(const struct edge_bond *, struct message *)
{
	return nullptr;
}

/* --- requests to a seed --- */

/* The claim of a name's holder concerns the name in `about`, so it needs no
 * check of its own. */
static const char *own_entry(const struct edge_bond *b, struct message *m)
{
	if (m->reg.about == nullptr || !has_own_name(b, m->reg.about))
		return NOT_ITS_NAME;
	return check_sender(b, &m->reg.id, m->reg.about);
}

static const char *list_only(const struct edge_bond *, struct message *m)
{
	if (m->get_peer_list.forget != nullptr)
		return "an edge asks to forget a machine";
	return addr_is_none(&m->get_peer_list.test_seed)
		       ? nullptr
		       : "an edge asks for the test of a port";
}

/* An edge may be the only one to notice that its full member has died, and the
 * seed checks each report itself. The seed knows an edge's report by the
 * reporter's address. */
static const char *own_report(const struct edge_bond *b, struct message *m)
{
	m->death.reporter = edge_address(&b->id);
	return check_target(b, &m->death.id.addr);
}

/* Without `local`, the seed sends no caller to an address of the edge's choice,
 * and tells the edge nothing about its LAN. */
static const char *own_tunnel(const struct edge_bond *b, struct message *m)
{
	m->relay.local = (struct addr){};
	m->relay.has_local = false;
	return check_sender(b, &m->relay.id, "");
}

static const char *no_other_edge(const struct edge_bond *b, struct message *m)
{
	return check_target(b, &m->relay.id.addr);
}

/* --- requests to a full member --- */

/* Only a seed reports a namesake. A member that believed an edge would end all
 * its kept calls. */
static const char *plain_ping(const struct edge_bond *, struct message *m)
{
	return m->liveliness.namesake ? "an edge reports a namesake" : nullptr;
}

/* An edge's clock has no vote, and it can demand no place of a neighbor. */
static const char *own_link(const struct edge_bond *b, struct message *m)
{
	struct msg_peer_request *r = &m->peer_request;

	r->time_ms = 0;
	r->neighbors = 0;
	r->urgent = r->standby = r->listed = false;
	return check_sender(b, &r->id, r->about);
}

/* The details of a View can name other machines' private keys, and quote what
 * the value hook has printed about them. */
static const char *own_record(const struct edge_bond *b, struct message *m)
{
	const struct msg_look *l = &m->look;

	if (l->names_message || l->applied || l->vitals || l->edges ||
	    l->keys.n > 0)
		return "an edge asks for the details of a View";
	return !l->names_value || edge_may_write_key(&b->id, l->key)
		       ? nullptr
		       : "an edge asks about a key that is not its own";
}

static const char *own_caller(const struct edge_bond *b, struct message *m)
{
	const char *name = m->query.caller;

	return *name == '\0' || has_own_name(b, name) ? nullptr : NOT_ITS_NAME;
}

/* --- frames of a link --- */

/* An edge has no vote on clocks, partitions or the way to a keeper. */
static const char *nonce_only(const struct edge_bond *, struct message *m)
{
	m->liveliness_reply = (struct msg_liveliness_reply){
		.nonce = m->liveliness_reply.nonce
	};
	return nullptr;
}

/* An edge may say what it lacks, but not which messages exist, or how old or
 * large they are. */
static const char *needs_only(const struct edge_bond *, struct message *m)
{
	m->have = (struct msg_have){ .lacks = m->have.lacks,
				     .sums = m->have.sums,
				     .round = m->have.round,
				     .all = m->have.all };
	return nullptr;
}

static const char *no_graft(const struct edge_bond *, struct message *m)
{
	m->get_data.graft = false;
	return nullptr;
}

/* --- replies --- */

static const char *own_reply(const struct edge_bond *b, struct message *m)
{
	return check_sender(b, &m->liveliness_reply.id,
			    m->liveliness_reply.about);
}

/* Askers dial the `peers` of a View, and add them to their lists. They find a
 * machine that no seed lists by the name in `about`. */
static const char *own_view(const struct edge_bond *b, struct message *m)
{
	struct msg_view *v = &m->view;

	v->peers.n = v->edges.n = 0;
	if (!has_own_name(b, v->about))
		*v->about = '\0';
	return check_sender(b, &v->id, "");
}

/* --- the table --- */

struct row {
	bool exists;
	rule *at[EDGE_PLACES];
};

/* clang-format off */
static const struct row ROWS[MSG_TYPES] = {
	/*                              seed           door        link        reply */
	[MSG_REGISTER]         = { true, { own_entry } },
	[MSG_GET_PEER_LIST]    = { true, { list_only } },
	[MSG_DEATH]            = { true, { own_report } },
	[MSG_LISTEN]           = { true, { own_tunnel } },
	[MSG_CONNECT]          = { true, { no_other_edge } },
	/* Only the called member learns the token of a call. */
	[MSG_ACCEPT]           = { true, { as_it_is } },
	[MSG_IDENTITY]         = { true, { as_it_is,   as_it_is,   nullptr,    as_it_is } },
	[MSG_LIVELINESS]       = { true, { plain_ping, plain_ping, plain_ping } },
	[MSG_LOOK]             = { true, { own_record, own_record } },
	[MSG_PEER_REQUEST]     = { true, { nullptr,    own_link } },
	[MSG_QUERY]            = { true, { nullptr,    own_caller } },
	[MSG_GET_FILE]         = { true, { nullptr,    as_it_is } },
	[MSG_GET_PART]         = { true, { nullptr,    as_it_is } },
	[MSG_LIVELINESS_REPLY] = { true, { nullptr,    nullptr,    nonce_only, own_reply } },
	[MSG_VIEW]             = { true, { nullptr,    nullptr,    nullptr,    own_view } },
	[MSG_ANSWER]           = { true, { nullptr,    nullptr,    nullptr,    as_it_is } },
	[MSG_PING]             = { true, { [EDGE_ON_LINK] = plain_ping } },
	[MSG_PONG]             = { true, { [EDGE_ON_LINK] = nonce_only } },
	[MSG_BYE]              = { true, { [EDGE_ON_LINK] = as_it_is } },
	[MSG_HAVE]             = { true, { [EDGE_ON_LINK] = needs_only } },
	[MSG_GET_DATA]         = { true, { [EDGE_ON_LINK] = no_graft } },
	[MSG_SUMS]             = { true, { [EDGE_ON_LINK] = as_it_is } },
	[MSG_GET_IDS]          = { true, { [EDGE_ON_LINK] = as_it_is } },
	[MSG_IDS]              = { true, { [EDGE_ON_LINK] = as_it_is } },
	[MSG_IDS_END]          = { true, { [EDGE_ON_LINK] = as_it_is } },
	[MSG_GET_CELLS]        = { true, { [EDGE_ON_LINK] = as_it_is } },
	[MSG_CELLS]            = { true, { [EDGE_ON_LINK] = as_it_is } },
	[MSG_EQUAL_CELLS]      = { true, { [EDGE_ON_LINK] = as_it_is } },
	[MSG_VALUES]           = { true, { [EDGE_ON_LINK] = as_it_is } },
	/* An edge publishes nothing, and is in no tree. */
	[MSG_MESSAGE]          = { true },
	[MSG_NOT_FOUND]        = { true },
	[MSG_GRAFT]            = { true },
	[MSG_PRUNE]            = { true },
	/* It is no source of values, files, notices or members. */
	[MSG_OFFER]            = { true },
	[MSG_FETCH]            = { true },
	[MSG_FILE]             = { true },
	[MSG_PART]             = { true },
	[MSG_NOTICE]           = { true },
	[MSG_PEER_LIST]        = { true },
	/* It opens its link itself, and fetches notices with its pass. */
	[MSG_PEER_REPLY]       = { true },
	[MSG_GET_NOTICE]       = { true },
	/* Only seeds send these. */
	[MSG_DEATH_REPLY]      = { true },
	[MSG_RING]             = { true },
	[MSG_RELAY_REPLY]      = { true },
	/* These belong to a daemon's local socket. */
	[MSG_FOLLOW]           = { true },
	[MSG_RECEIPT]          = { true },
	[MSG_VALUE_REQUEST]    = { true },
	[MSG_VALUE_REPLY]      = { true },
};
/* clang-format on */

bool edge_gate_has_row(enum message_type type)
{
	return ROWS[type].exists;
}

bool edge_gate_has_rule(enum message_type type, enum edge_place place)
{
	return ROWS[type].at[place] != nullptr;
}

/* Such a member would take the edge's tunnel, or its place in the list. */
static bool claims_edge_address(const struct message *m)
{
	return (m->type == MSG_REGISTER && addr_is_edge(&m->reg.id.addr)) ||
	       (m->type == MSG_LISTEN && addr_is_edge(&m->relay.id.addr));
}

const char *edge_gate_frame(const struct edge_bond *b, enum edge_place place,
			    struct message *m)
{
	rule *apply = ROWS[m->type].at[place];

	if (b->side != EDGE_OTHER)
		return claims_edge_address(m) ? NOT_AN_EDGE : nullptr;
	return apply != nullptr ? apply(b, m) : message_name(m->type);
}

/* --- queries and posts --- */

/* The names of queries ignore case, and an empty filter would match all. */
static bool is_offered(const char *offered, const char *name)
{
	char filter[TOPIC_FILTER_MAX] = {}, lower[NETWORK_MAX] = {};

	for (size_t i = 0; offered[i] != '\0'; i++)
		filter[i] = ascii_lower(offered[i]);
	for (size_t i = 0; name[i] != '\0'; i++)
		lower[i] = ascii_lower(name[i]);
	return *filter != '\0' &&
	       topic_matches_filter(filter, lower, strlen(lower));
}

const char *edge_gate_query(const struct msg_query *q, const char *offered)
{
	if (*q->connect != '\0')
		return "an edge cannot connect to a service; run connect on a "
		       "full member, or use a query";
	if (q->posts || is_offered("ping", q->name) ||
	    is_offered(offered, q->name))
		return nullptr;
	return "this query is not open to edges; add its name to [security] "
	       "edge_queries on the machine that answers";
}

const char *edge_gate_sender(const struct edge_bond *b, const char *machine)
{
	return edge_has_name(b, machine, strlen(machine))
		       ? nullptr
		       : "an edge posts only under its own name";
}
