/* The base64 of payloads. The input is both bytes to encode and text to decode.
 */
#include "fuzz.h"
#include "payload64_oracle.h"

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size > 0) {
		check_encoding64(data, size);
		(void)check_decoding64(data, size);
	}
	return 0;
}
