#include "apps/backup/inner_targets.hpp"

#include "apps/backup/s3/s3_store.hpp"

#include <cstdlib>
#include <filesystem>

namespace cairn::backup {
namespace {

/// For a path from the outer target, such as 2/backup-0000000001.
bool is_inner_manifest(std::string_view path) {
  constexpr std::string_view k_start = "/backup-";
  constexpr std::size_t k_digits = 10;
  const std::size_t at = path.rfind(k_start);
  return at != std::string_view::npos && path.size() == at + k_start.size() + k_digits &&
         path.find_first_not_of("0123456789", at + k_start.size()) == std::string_view::npos;
}

std::set<std::string> inner_directories(const std::filesystem::path& outer) {
  namespace fs = std::filesystem;
  constexpr int k_levels = 3;
  std::set<std::string> found;
  std::vector<std::pair<fs::path, int>> unseen{{outer, 0}};
  while (!unseen.empty()) {
    const auto [folder, level] = std::move(unseen.back());
    unseen.pop_back();
    std::error_code ignored;
    for (fs::directory_iterator it(folder, ignored); it != fs::directory_iterator();
         it.increment(ignored)) {
      if (!it->is_directory(ignored)) {
        if (level > 0 && is_inner_manifest(it->path().native())) found.insert(folder.string());
        continue;
      }
      // File servers show their snapshots of the target in a hidden folder.
      const bool is_hidden = it->path().filename().string().starts_with('.');
      if (level < k_levels && !is_hidden && !fs::equivalent(it->path(), outer, ignored))
        unseen.emplace_back(it->path(), level + 1);
    }
  }
  return found;
}

}  // namespace

result<std::set<std::string>> inner_targets(const std::string& where,
                                            const std::atomic<bool>& stop) {
  if (!where.starts_with("s3://")) return inner_directories(where);
  const auto manifests = s3::list_tree(where.substr(5), std::getenv, stop, is_inner_manifest);
  if (!manifests) return manifests.error();
  const std::string outer = where.substr(0, where.find_last_not_of('/') + 1) + '/';
  std::set<std::string> found;
  for (const auto& [path, facts] : *manifests)
    found.insert(outer + path.substr(0, path.rfind('/')));
  return found;
}

}  // namespace cairn::backup
