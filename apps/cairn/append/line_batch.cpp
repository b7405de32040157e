#include "apps/cairn/append/line_batch.hpp"

#include "net/text/base64.hpp"
#include "net/text/scan.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

std::uint64_t line_batch::input_bytes() const {
  std::uint64_t sum = 0;
  for (const line_record& record : records)
    sum += record.input_bytes;
  return sum;
}

line_batch line_batch::take_front(std::size_t front_count) {
  CAIRN_CHECK(front_count <= count(), "{} of {} records", front_count, count());
  const auto take_lines = [front_count](std::string& text) {
    std::size_t size = 0;
    for (std::size_t i = 0; i < front_count && !text.empty(); ++i)
      size = text.find('\n', size) + 1;
    std::string lines = text.substr(0, size);
    text.erase(0, size);
    return lines;
  };
  const auto end = records.begin() + static_cast<std::ptrdiff_t>(front_count);
  line_batch front{
      {records.begin(), end}, take_lines(body), take_lines(labels), has_objects, has_text};
  records.erase(records.begin(), end);
  return front;
}

bool line_batch::has_bytes() const {
  return std::ranges::any_of(records, &line_record::is_bytes);
}

void line_batch::for_each_object(
    const std::function<void(const line_record&, std::string_view)>& take) const {
  std::string_view rest = body;
  std::string_view rest_of_labels = labels;
  std::string out;
  for (const line_record& record : records) {
    const std::string_view line = net::take_until(rest, "\n");
    (out = '{') += net::take_until(rest_of_labels, "\n");
    if (record.is_bytes) {
      net::append_base64(out += R"("value_base64":")", as_byte_span(line));
      out += "\"}";
    } else if (!has_objects) {
      out.append(has_text ? R"("value_text":)" : R"("value":)").append(line) += '}';
    }
    take(record, has_objects ? line : out);
  }
  CAIRN_CHECK(rest.empty(), "the body has more lines than the batch has records");
}

std::string line_batch::records_body() const {
  std::string out = R"({"records":[)";
  for_each_object([&](const line_record& record, std::string_view object) {
    out.append(&record == records.data() ? "" : ",").append(object);
  });
  return out += "]}";
}

std::string lines_text(std::uint64_t first_line, std::uint64_t next_line) {
  if (next_line <= first_line + 1) return fmt::format("line {}", first_line);
  return fmt::format("lines {} to {}", first_line, next_line - 1);
}

}  // namespace cairn::cli
