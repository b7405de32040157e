import { Cairn } from "cairn-client";
import { book, type Booking, statement } from "./bank.js";

const cairn = new Cairn();
console.log(await book(cairn, "ada", 30, "deposit-1"));
console.log(await book(cairn, "ada", -30, "payment-1"));
console.log(await book(cairn, "ada", -30, "payment-1"));

const statements = cairn.subscription<Booking>("statements");
await statements.create({ prefix: "accounts/" });
await statements.work(statement, { untilIdle: true });
for await (const { value } of cairn.stream("statements/ada").read()) console.log(value);
