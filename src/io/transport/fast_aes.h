/* Runs AES-GCM on large records with OpenSSL's libcrypto, which is twice as
 * fast as libsodium and gives the same bytes. It is optional, and costs
 * megabytes of memory, so it is loaded only after FAST_AES_AFTER_BYTES of such
 * records. */
#ifndef IO_FAST_AES_H
#define IO_FAST_AES_H

#include "base/crypto.h"

#define FAST_AES_MIN_BYTES 4096 /* a smaller record would take longer */
#define FAST_AES_AFTER_BYTES (16 << 20)

/* For crypto_use_aes. Any thread. Not for libseedpeer: its host may use OpenSSL
 * too, and clean it up at exit while links still run. */
enum aes_result fast_aes_run(const struct aes_record *r);

#endif
