#include "apps/node/directory_copies.hpp"

#include "proto/cluster_version.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/units.hpp"
#include "storage/files/second_copy.hpp"
#include "storage/files/whole_file.hpp"
#include "storage/log/damaged_log.hpp"

#include <charconv>
#include <fmt/format.h>

namespace cairn::apps {
namespace {

constexpr std::uint64_t k_meta_file_bytes_max = 64 * k_kib_bytes;
/// A comment, so that older programs ignore it.
constexpr std::string_view k_checksum_label = "# checksum ";

std::string checksum_line(std::string_view text) {
  return fmt::format("{}{:016x}\n", k_checksum_label, checksum64(as_byte_span(text)));
}

/// Empty if there is none.
std::string_view checksum_line_in(std::string_view meta) {
  return meta.substr(std::min(meta.rfind(k_checksum_label), meta.size()));
}

bool has_good_checksum(std::string_view meta) {
  const std::string_view line = checksum_line_in(meta);
  return line == checksum_line(meta.substr(0, meta.size() - line.size()));
}

bool keeps_copies_current(std::string_view meta) {
  constexpr std::string_view k_key = "\ncluster_version = ";
  const std::size_t at = meta.find(k_key);
  std::uint32_t version = 0;
  if (at != std::string_view::npos)
    std::from_chars(meta.data() + at + k_key.size(), meta.data() + meta.size(), version);
  return version >= proto::k_cluster_version_safeguards;
}

}  // namespace

status write_meta_file(storage::env& env, const std::string& path, std::string text) {
  text += checksum_line(text);
  return storage::replace_with_copy(env, path, as_byte_span(text), [&](const std::string& file) {
    const auto found = storage::read_whole_file(env, file, k_meta_file_bytes_max);
    const auto trusted = read_meta_file(env, path);
    return found && trusted && found->text() == trusted->text();
  });
}

result<shared_bytes> read_meta_file(storage::env& env, const std::string& path) {
  auto own = storage::read_whole_file(env, path, k_meta_file_bytes_max);
  if (own && has_good_checksum(own->text())) return own;
  const std::string_view line = own ? checksum_line_in(own->text()) : std::string_view();
  auto copy = storage::read_whole_file(env, storage::copy_path(path), k_meta_file_bytes_max);
  if (copy && has_good_checksum(copy->text()) &&
      (keeps_copies_current(copy->text()) || line == checksum_line_in(copy->text())))
    return copy;
  if (line.empty()) return own;  // an older program wrote it
  return error{errc::corruption, path + ": the checksum does not match, and there is no good copy"};
}

status mend_directory(storage::env& env, const std::string& directory, std::string_view meta) {
  if (!has_good_checksum(meta)) return {};
  const std::string path = directory + "/meta.toml";
  const auto own = storage::read_whole_file(env, path, k_meta_file_bytes_max);
  status mended = own && own->text() == meta ? storage::refresh_copy(env, path, as_byte_span(meta))
                                             : storage::restore_from_copy(env, path);
  if (!mended || !keeps_copies_current(meta)) return mended;
  const auto logs = env.list(directory + "/logs");
  if (!logs) return logs.code() == errc::not_found ? status() : logs.error();
  for (const storage::directory_entry& log : *logs) {
    if (!log.is_directory) continue;
    if (auto s = storage::restore_small_files(env, directory + "/logs/" + log.name); !s) return s;
  }
  return {};
}

}  // namespace cairn::apps
