/* The transport for zenoh-c 1.x. Its setting is a configuration in JSON.
 * A process can publish to only one topic. */
#include "transport.h"

#if __has_include(<zenoh.h>) /* the linters also run without it */
#include <err.h>
#include <zenoh.h>

static z_owned_session_t session;
static receiver *deliver;

static void check(z_result_t result)
{
	if (result != Z_OK)
		errx(1, "zenoh error %d", result);
}

static void on_sample(z_loaned_sample_t *sample, void *context)
{
	const z_loaned_bytes_t *payload = z_sample_payload(sample);
	z_bytes_slice_iterator_t slices = z_bytes_get_slice_iterator(payload);
	size_t size = z_bytes_len(payload);
	z_view_slice_t first;
	z_owned_slice_t copy;

	(void)context;
	if (z_bytes_slice_iterator_next(&slices, &first) &&
	    z_slice_len(z_loan(first)) == size) {
		deliver(z_slice_data(z_loan(first)), size);
		return;
	}
	check(z_bytes_to_slice(payload, &copy));
	deliver(z_slice_data(z_loan(copy)), size);
	z_drop(z_move(copy));
}

void transport_open(char **settings, const char *topic, receiver *receive)
{
	z_owned_config_t config;
	z_owned_closure_sample_t callback;
	z_view_keyexpr_t key;

	deliver = receive;
	check(zc_config_from_str(&config, settings[0]));
	check(z_open(&session, z_move(config), NULL));
	if (!topic)
		return;
	check(z_view_keyexpr_from_str(&key, topic));
	z_closure_sample(&callback, on_sample, NULL, NULL);
	check(z_declare_background_subscriber(z_loan(session), z_loan(key),
					      z_move(callback), NULL));
}

static void declare(z_owned_publisher_t *publisher, const char *topic)
{
	z_publisher_options_t options;
	z_view_keyexpr_t key;

	z_publisher_options_default(&options);
	options.congestion_control = Z_CONGESTION_CONTROL_BLOCK;
	check(z_view_keyexpr_from_str(&key, topic));
	check(z_declare_publisher(z_loan(session), publisher, z_loan(key),
				  &options));
}

void transport_send(const char *topic, const void *data, size_t size)
{
	static z_owned_publisher_t publisher;
	static bool declared;
	z_owned_bytes_t payload;

	if (!declared)
		declare(&publisher, topic);
	declared = true;
	check(z_bytes_copy_from_buf(&payload, data, size));
	check(z_publisher_put(z_loan(publisher), z_move(payload), NULL));
}

void transport_end_burst(void)
{
}

void transport_flush(void)
{
}
#endif
