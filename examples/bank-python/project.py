import cairn
from bank import statement

with cairn.Client() as client:
    client.create_subscription("statements", prefix="accounts/")
    client.work("statements", statement, until_idle=True)
    print([record.value for record in client.read("statements/ada")])
