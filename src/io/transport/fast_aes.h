/* Runs AES-GCM on large records with OpenSSL's libcrypto, which is twice as
 * fast as libsodium and gives the same bytes. It is optional, and costs
 * megabytes of memory, so it is loaded only after FAST_AES_AFTER_BYTES of such
 * records. */
#ifndef IO_FAST_AES_H
#define IO_FAST_AES_H

#include "base/crypto.h"

/* For smaller records, OpenSSL would be slower than libsodium. */
#define FAST_AES_MIN_BYTES 4096
#define FAST_AES_AFTER_BYTES (16 << 20)

/* The callback for crypto_use_aes; thread-safe. libseedpeer must not use it,
 * because the application may use OpenSSL too, and clean it up at exit while
 * our links still run. */
enum aes_result fast_aes_run(const struct aes_record *r);

#endif
