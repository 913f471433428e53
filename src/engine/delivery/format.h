/* Formats messages and reports of lost messages for the output of --receive. */
#ifndef DELIVERY_FORMAT_H
#define DELIVERY_FORMAT_H

#include "base/buf.h"
#include "core/effect.h"

/* Appends one message as --receive prints it, with its newline. Sets b->failed
 * when out of memory. */
void output_format(struct buf *b, const struct slice *one, bool json,
		   bool terminal);
#define OUTPUT_NO_HOPS (-1) /* the hop count is unknown */
/* Appends a message as a JSON object without the closing brace, so that the
 * caller can add fields. */
void output_json(struct buf *b, const struct slice *one, int hops);
/* Reports lost messages: appends a line of JSON if `json` is set, and prints a
 * warning on stderr unless `nobody` is set too. `nobody` is true if no peer has
 * the messages, and false if this process dropped them. */
void output_format_gap(struct buf *b, const struct range *r, bool nobody,
		       bool json);
void output_format_missed(struct buf *b, const struct period *v, bool json);

#endif
