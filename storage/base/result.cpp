#include "storage/base/result.hpp"

namespace cairn::error_steps {

void copy(error* to, const error& from) {
  std::construct_at(to, from);
}

void move(error* to, error&& from) noexcept {
  std::construct_at(to, std::move(from));
}

void destroy(error* failure) noexcept {
  std::destroy_at(failure);
}

void abort_without_value(const error& failure) {
  check_failed(__FILE__, __LINE__, "ok()", "value of a failed result: " + failure.detail);
}

void abort_without_error() {
  check_failed(__FILE__, __LINE__, "!ok()", "error of a result that holds a value");
}

}  // namespace cairn::error_steps
