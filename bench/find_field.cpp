// The baseline of filters.py: simdjson alone looks for a member in each line of a file that is in
// memory. Prints the number of matches, and the seconds of processor time.
//
//   find_field FILE NAME TEXT
#include <ctime>
#include <fmt/format.h>
#include <simdjson.h>

int main(int count, char** arguments) {
  simdjson::padded_string lines;
  if (count != 4 || simdjson::padded_string::load(arguments[1]).get(lines) != simdjson::SUCCESS) {
    fmt::print(stderr, "usage: find_field FILE NAME TEXT, with a readable file of JSON lines\n");
    return 2;
  }
  const std::string_view name = arguments[2];
  const std::string_view wanted = arguments[3];
  const std::clock_t begun = std::clock();
  simdjson::ondemand::parser parser;
  std::size_t matches = 0;
  for (std::string_view rest = lines; !rest.empty();) {
    const std::size_t size = std::min(rest.find('\n'), rest.size() - 1) + 1;
    auto document = parser.iterate(rest.data(), size, size + simdjson::SIMDJSON_PADDING);
    std::string_view text;
    if (document[name].get(text) == simdjson::SUCCESS && text == wanted) ++matches;
    rest.remove_prefix(size);
  }
  fmt::print("{} {}\n", matches, static_cast<double>(std::clock() - begun) / CLOCKS_PER_SEC);
}
