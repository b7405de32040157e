import cairn

class NoFunds(Exception):
    pass

def book(client: cairn.Client, account: str, amount: int, key: str) -> cairn.Decision:
    def decide(records: list[cairn.Record]) -> list[dict[str, int]]:
        balance = sum(record.value["amount"] for record in records) + amount
        if balance < 0:
            raise NoFunds(account)
        return [{"amount": amount, "balance": balance}]

    return client.decide(f"accounts/{account}", decide, idempotency_key=key)

def statement(job: cairn.Job) -> cairn.Append:
    line = f"{job.value['amount']:+}, now {job.value['balance']}"
    return cairn.Append(job.stream.replace("accounts/", "statements/"), line)
