// The leader's side of the bucket: its requests, and the rules of `owner`. A bucket_tenure says
// when it may write and delete.
//
// The object `owner` names a cluster and its newest job. A job is committed before it is named
// there. So a cluster that finds its own id with a job that it does not know is a copy of the
// owner, or was set back to older disks, and must not delete what the other still needs. This needs
// no conditional write: a late PUT by the owner can only lower the number.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "storage/objects/object_target.hpp"

namespace cairn::actors {

inline constexpr const char* k_owner_name = "owner";

/// Owner: one thread, which waits for the network. Errors are those of the object_store, unless
/// stated.
class owned_bucket {
public:
  /// Does no I/O. `streams` must outlive this.
  owned_bucket(std::shared_ptr<storage::object_target> target, std::string cluster_id,
               const applied_streams& streams);

  [[nodiscard]] const std::string& cluster_id() const { return cluster_id_; }
  /// invalid_argument: the settings or credentials are unusable.
  [[nodiscard]] status open();
  /// @pre open() has succeeded. That holds for the functions below, too.
  [[nodiscard]] storage::object_store& objects();

  /// Empty: there is none.
  [[nodiscard]] result<std::string> read_owner();
  /// locked: it names another cluster, or a job that the state does not know.
  [[nodiscard]] status judge(std::string_view owner);
  /// Names this cluster and its last job.
  [[nodiscard]] status write_owner();
  /// The whole check below cluster version 7: judge(), after claiming a path without an owner.
  /// not_found: `owner` is missing, and so are this cluster's newest packs.
  [[nodiscard]] status check_without_catalogs();
  /// Stores the object, and reads it back. corruption: the bytes differ.
  [[nodiscard]] status upload(const std::string& name, std::string_view bytes);

private:
  [[nodiscard]] std::string owner_text() const;
  [[nodiscard]] status claim();

  const std::shared_ptr<storage::object_target> target_;
  const std::string cluster_id_;
  const applied_streams& streams_;
  std::unique_ptr<storage::object_store> objects_;
};

}  // namespace cairn::actors
