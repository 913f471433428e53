/* Messages and losses as --receive prints them. */
#ifndef DELIVERY_FORMAT_H
#define DELIVERY_FORMAT_H

#include "base/buf.h"
#include "core/effect.h"

/* Appends one message as --receive prints it, with its newline. Sets b->failed
 * when out of memory. */
void output_format(struct buf *b, const struct slice *one, bool json,
		   bool terminal);
/* Appends a message as a JSON object without the closing brace, so that the
 * caller can add fields. */
#define OUTPUT_NO_HOPS (-1) /* the hop count is unknown */
void output_json(struct buf *b, const struct slice *one, int hops);
/* Appends a gap as a line of JSON, or as a line for stderr. `nobody` is true if
 * no peer has the messages, and false if this process dropped them. */
void output_format_gap(struct buf *b, const struct range *r, bool nobody,
		       bool json);
void output_format_missed(struct buf *b, const struct period *v, bool json);

#endif
