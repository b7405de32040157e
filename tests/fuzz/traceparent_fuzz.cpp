// The child of a traceparent that we accept is valid and in the same trace.
#include "net/text/trace_context.hpp"
#include "storage/base/check.hpp"

#include <cstdint>

extern "C" int traceparent_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn::net;
  const std::string_view parent(reinterpret_cast<const char*>(data), size);
  if (!is_traceparent(parent)) return 0;
  std::string child;
  append_child_traceparent(child, parent, size);
  CAIRN_CHECK(is_traceparent(child) && child.find_first_not_of("0123456789abcdef-") == child.npos,
              "invalid child {}", child);
  CAIRN_CHECK(trace_id_of(child) == trace_id_of(parent) && is_sampled(child) == is_sampled(parent),
              "{} left its trace", child);
  CAIRN_CHECK(span_id_of(parent).size() == 16, "a span id is cut");
  return 0;
}
