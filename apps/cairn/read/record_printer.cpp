#include "apps/cairn/read/record_printer.hpp"

#include "apps/session/visible_text.hpp"

#include <boost/json/parse.hpp>

namespace cairn::cli {

const std::map<std::string, print_format>& print_formats() {
  static const std::map<std::string, print_format> formats{{"ndjson", print_format::ndjson},
                                                           {"json", print_format::json},
                                                           {"raw", print_format::raw},
                                                           {"text", print_format::text}};
  return formats;
}

void record_printer::print(const net::stored_record& record) {
  if (format_ == print_format::json) {
    out_.write(any_ ? ",\n" : "[\n");
    any_ = true;
    return write_record(record.json);
  }
  if (!record.event.empty() && format_ != print_format::ndjson) return;  // it has no value
  if (format_ == print_format::text && record.is_json && record.value.starts_with('"')) {
    boost::system::error_code failure;
    const auto text = boost::json::parse(record.value, failure);
    write_record(failure ? std::string_view(record.value) : std::string_view(text.get_string()));
  } else {
    write_record(format_ == print_format::ndjson ? record.json : record.value);
  }
  out_.write("\n");
}

void record_printer::write_record(std::string_view text) {
  if (out_.is_terminal()) return out_.write(visible_text(text));
  out_.write(text);
}

void record_printer::finish() {
  if (format_ == print_format::json) out_.write(any_ ? "\n]\n" : "[]\n");
  out_.flush();
}

}  // namespace cairn::cli
