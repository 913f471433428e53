/* Messages and losses as --receive prints them. */
#ifndef DELIVERY_FORMAT_H
#define DELIVERY_FORMAT_H

#include "base/buf.h"
#include "core/effect.h"

/* One message as --receive prints it, with its newline. Without memory the
 * buffer has failed. */
void output_format(struct buf *b, const struct slice *one, bool json,
		   bool terminal);
/* Its object without the closing brace, so that others may add to it. */
#define OUTPUT_NO_HOPS (-1) /* nobody counted */
void output_json(struct buf *b, const struct slice *one, int hops);
/* The value of "data", and "encoding" if need be. Without base64 the bytes must
 * be text. */
void output_json_data(struct buf *b, struct bytes data, bool base64);
/* A line of JSON, or one on stderr. nobody: no peer has the messages; otherwise
 * this process dropped them. */
void output_format_gap(struct buf *b, const struct range *r, bool nobody,
		       bool json);
void output_format_missed(struct buf *b, const struct period *v, bool json);

#endif
