"""Every cell of the table of bad days."""

from bad_days import all_cells, make_test
from releases import released  # noqa: F401

test_cell = make_test(all_cells())
