// Each of these functions of a large std::variant takes the compiler about a second. They are here,
// so that it does not repeat that work in every unit.
#include "storage/base/read.hpp"

namespace cairn {

any_query::any_query() = default;
any_query::any_query(const any_query&) = default;
any_query::any_query(any_query&&) noexcept = default;
any_query& any_query::operator=(const any_query&) = default;
any_query& any_query::operator=(any_query&&) noexcept = default;
any_query::~any_query() = default;

bool any_query::operator==(const any_query& other) const {
  return static_cast<const variant&>(*this) == static_cast<const variant&>(other);
}

read_reply::read_reply() = default;
read_reply::read_reply(const read_reply&) = default;
read_reply::read_reply(read_reply&&) noexcept = default;
read_reply& read_reply::operator=(const read_reply&) = default;
read_reply& read_reply::operator=(read_reply&&) noexcept = default;
read_reply::~read_reply() = default;

}  // namespace cairn
