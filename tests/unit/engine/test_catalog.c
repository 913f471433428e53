/* The catalog of file contents (R29). */
#include "engine/files/content_impl.h"

#include "test.h"

TEST(content_whose_size_is_corrected_is_no_longer_served_or_evicted)
{
	struct file_ref old = { .size = 5 }, corrected = { .size = 9 };
	struct content c = { 0 };
	struct blob *b = catalog_add(&c, &old);

	b->served[0] = b->served[1] = 1;
	b->evicting = true;
	assert_ptr_equal(catalog_add(&c, &old), b);
	assert_int_equal(b->served[0], 1);
	assert_int_equal(b->served[1], 1);
	assert_true(b->evicting);
	assert_ptr_equal(catalog_add(&c, &corrected), b);
	assert_null(catalog_find(&c, &old));
	assert_int_equal(b->served[0], 0);
	assert_int_equal(b->served[1], 0);
	assert_false(b->evicting);
	catalog_remove(&c, b, false);
}
