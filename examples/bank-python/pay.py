import cairn
from bank import book

with cairn.Client() as client:
    print(book(client, "ada", 30, "deposit-1"))
    print(book(client, "ada", -30, "payment-1"))
    print(book(client, "ada", -30, "payment-1"))
