/* The findings about edges that follow from the members' answers. Pure. */
#ifndef PEER_DOCTOR_EDGES_H
#define PEER_DOCTOR_EDGES_H

#include "peer/cmd/doctor/doctor.h"
#include "wire/message.h"

/* The first release that accepts an edge's key. */
#define EDGE_FLOOR "0.18.0"

/* The result of dialing a listed member, and of asking for its View. */
struct member_answer {
	const struct member_record *member;
	enum err error; /* of the dial */
	/* Empty if the member has sent no View. The other fields are then 0. */
	char version[NETWORK_MAX];
	bool is_daemon;
	uint64_t neighbors;
	uint64_t newer; /* of an edge: the values that its full member lacks */
};

/* Returns whether doctor_look_at_edges says why the member cannot be reached.
 */
bool doctor_edges_explain(const struct findings *f,
			  const struct member_answer *a);
/* Reports edges that run twice, have newer values or lack a link, full members
 * that are too old for edges, and a lack of places. Adds nothing if `v` has no
 * edge and this machine is none. */
void doctor_look_at_edges(struct findings *f, const struct member_answer *v,
			  size_t n);

#endif
