#include "storage/files/retired_file.hpp"

#include "storage/base/text.hpp"
#include "storage/files/whole_file.hpp"

#include <system_error>

namespace cairn::storage {
namespace {

constexpr const char* k_retired_name = "/retired";
constexpr std::uint64_t k_retired_bytes_max = 4096;

}  // namespace

result<std::optional<retirement_facts>> read_retired_file(env& env, const std::string& directory) {
  const auto bytes = read_whole_file(env, directory + k_retired_name, k_retired_bytes_max);
  if (bytes.code() == errc::not_found) return std::optional<retirement_facts>();
  if (!bytes && bytes.code() != errc::corruption) return bytes.error();
  const std::string text = bytes ? clean_text(bytes->text(), k_retired_bytes_max) : "";
  return std::optional(retirement_in(text).value_or(retirement_facts{}));
}

status write_retired_file(env& env, const std::string& directory, const retirement_facts& facts) {
  const std::string path = directory + k_retired_name;
  const std::string text = facts.reason() + '\n';
  status written = replace_whole_file(env, path, as_byte_span(text));
  if (written.code() == errc::disk_full && env.open(path, open_mode::create))
    static_cast<void>(env.sync_directory(directory));
  return written;
}

status remove_retired_file(env& env, const std::string& directory) {
  const std::string path = directory + k_retired_name;
  if (env.open(path, open_mode::read).code() == errc::not_found) return {};
  if (auto removed = env.remove(path); !removed) return removed;
  return env.sync_directory(directory);
}

bool tells_of_missing_file(std::string_view detail) {
  return detail.find(std::generic_category().message(ENOENT)) != std::string_view::npos ||
         detail.contains(" does not exist");
}

}  // namespace cairn::storage
