"""A sample of soak_bad_days.py: each row and each column at least once."""

from bad_days import COLUMNS, ROWS, make_test
from releases import released  # noqa: F401

# The longest cells stand apart, because a worker is given consecutive tests.
CELLS = [
    ("put_and_get", "slow_link"),
    ("send_and_receive", "restart"),
    ("query", "long_round_trip_1500"),
    ("applied", "steady_writer"),
    ("put_and_get", "frozen_neighbor"),
    ("absence", "slow_uplink"),
    ("confirm", "restored_state"),
    ("roll_call", "tcp_proxy_300"),
    ("burst", "slow_machine"),
    ("morning", "long_round_trip_80"),
    ("query", "behind_router"),
    ("upload_and_download", "restart"),
    ("laptop", "long_round_trip_650"),
    ("deploy", "behind_router"),
    ("laptop", "tcp_proxy_80"),
    ("upload_and_download", "cloud"),
    ("send_and_receive", "full_stores"),
    ("roll_call", "long_round_trip_300"),
    ("absence", "changed_address"),
    ("price_check", "long_round_trip_300"),
    ("long_stream", "slow_machine"),
    ("confirm", "silent_name_server"),
    ("roll_call", "tcp_proxy_650"),
    ("query", "answering_router"),
    ("new_machine", "five_years_old"),
    ("new_machine", "last_release"),
]
test_cell = make_test(CELLS, keys=10_000, attempts=4)


def test_the_sample_has_every_row_and_column():
    assert {row for row, _ in CELLS} == set(ROWS)
    assert {column for _, column in CELLS} == set(COLUMNS)
