// The file of `cairn kafka --config`, and the progress of an export as Kafka returns it.
#include "apps/move/progress.hpp"
#include "apps/move/properties.hpp"
#include "storage/base/text.hpp"

namespace move_input_fuzzer {

using namespace cairn;

extern "C" int move_input_fuzz(const std::uint8_t* data, std::size_t size) {
  const std::string text(as_text(std::as_bytes(std::span(data, size))));
  if (const auto all = moving::parse_properties(text)) {
    for (const auto& [name, value] : *all) {
      CAIRN_CHECK(name == clean_text(name, size), "a name is not safe to print");
      CAIRN_CHECK(name != "isolation.level", "a refused name has passed");
      CAIRN_CHECK(name != "sasl.password" || value.empty() ||
                      moving::without_secrets(value, {{name, value}}) == "***",
                  "a password is shown");
    }
  }
  if (const auto progress = moving::export_progress::of({7, text}))
    CAIRN_CHECK(moving::export_progress::of(progress->stored()) == progress, "it has changed");
  return 0;
}

}  // namespace move_input_fuzzer
