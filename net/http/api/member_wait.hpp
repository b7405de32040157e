#pragma once
// Answers a change that must hold on every node.

#include "net/http/exchange.hpp"

namespace cairn::net {

/// Waits up to 2 s until all members have applied what is committed now. Then ends `object`, the
/// start of a JSON object, with the names of the others as `behind`, and answers with it.
/// @pre the request's change is stored.
void answer_when_applied(exchange& x, int status, std::string object);

}  // namespace cairn::net
