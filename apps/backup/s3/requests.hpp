// Sends signed requests to one bucket until they succeed or cannot.
#pragma once

#include "apps/backup/s3/answers.hpp"
#include "apps/backup/s3/credentials.hpp"
#include "apps/backup/s3/signing.hpp"
#include "storage/objects/silence_watch.hpp"

namespace cairn::s3 {

inline constexpr std::string_view k_not_the_bucket =
    "Something else may answer for the bucket; check the endpoint's URL and any proxy";

/// Blocks. One thread at a time.
class bucket_client {
public:
  /// `stop` must outlive this. @pre bucket_url() accepts the settings.
  bucket_client(std::string bucket, const settings& chosen, std::shared_ptr<credentials> keys,
                std::shared_ptr<storage::silence_watch> watch, const std::atomic<bool>& stop);

  /// Returns an answer with a status of 2xx. Repeats the request after a transient failure. Also
  /// repeats it once each with the bucket's region, the server's time and a new key, and keeps
  /// them. not_found: NoSuchKey; invalid_argument: NoSuchBucket; offset_not_written: the range;
  /// disk_full, unavailable, io_error.
  [[nodiscard]] result<net::outbound::answer> call(const unsigned_request& what);

  /// One attempt with the latest key, whatever `stop` says. Returns any answer.
  [[nodiscard]] result<net::outbound::answer> call_once(const unsigned_request& what,
                                                        std::chrono::milliseconds timeout);

private:
  /// What one call has corrected so far.
  struct corrections {
    bool region = false;
    bool time = false;
    bool key = false;
  };

  result<net::outbound::answer> repeat(const unsigned_request& what);
  result<net::outbound::answer> send(const unsigned_request& what, const access_key& key);
  bool correct_region(const refusal& refused, const access_key& key);
  bool correct_time(const refusal& refused);
  [[nodiscard]] error explain(const refusal& refused) const;

  const std::string bucket_;
  settings settings_;  ///< Invariant: bucket_url() accepts them
  const std::shared_ptr<credentials> credentials_;
  const credentials::patience patience_;
  const std::shared_ptr<storage::silence_watch> watch_;
  storage::silence_watch::clock::time_point sent_at_;  ///< when the latest attempt began
  net::outbound::client http_;
  unix_ms skew_ms_ = 0;  ///< the server's time minus ours
};

}  // namespace cairn::s3
