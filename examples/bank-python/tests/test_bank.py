import cairn
import pytest
from bank import NoFunds, book, statement

def test_a_repeated_payment_is_stored_once(cairn_client):
    book(cairn_client, "ada", 30, "deposit")
    book(cairn_client, "ada", -30, "payment")
    assert book(cairn_client, "ada", -30, "payment").repeated
    with pytest.raises(NoFunds):
        book(cairn_client, "ada", -30, "another")

def test_bookings_reach_the_statement(cairn_client):
    book(cairn_client, "ada", 30, "deposit")
    cairn_client.create_subscription("statements", prefix="accounts/", max_attempts=1)
    cairn_client.work("statements", statement, until_idle=True)
    assert cairn_client.get("statements/ada", 0).value == "+30, now 30"

def test_a_line_needs_no_node():
    job = cairn.Job("accounts/ada", value={"amount": -5, "balance": 25})
    assert statement(job) == cairn.Append("statements/ada", "-5, now 25")
