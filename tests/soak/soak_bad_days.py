"""Every cell of the table of bad days."""

from bad_days import COLUMNS, ROWS, make_test
from releases import released  # noqa: F401

test_cell = make_test([(row, column) for row in ROWS for column in COLUMNS])
