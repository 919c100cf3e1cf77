// RepositoryMetrics has zot's series with the label "repo". Clients choose the names, so their number is limited.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <shared_mutex>
#include <string>
#include <unordered_map>

#include "base/io/clock.h"

namespace hansa::metrics {

inline constexpr std::size_t max_repository_labels = 1000;  // Further repositories share the label "_other".
// When all labels are in use, a new repository removes the series of those that have had no request for this time, and
// of those whose latest request has deleted something.
inline constexpr io::Duration max_idle_label = std::chrono::hours(1);

class RepositoryMetrics {
 public:
  // An empty `repository` has the label "N/A".
  void request(const std::string& repository, double seconds, io::MonotonicTime now, bool has_deleted);
  void download(const std::string& repository, io::MonotonicTime now);
  void upload(const std::string& repository, io::MonotonicTime now);
  // Returns the series in the text exposition format.
  std::string render() const;

 private:
  struct Series {
    std::atomic<std::uint64_t> requests = 0;
    std::atomic<double> seconds = 0;
    std::atomic<std::uint64_t> downloads = 0;
    std::atomic<std::uint64_t> uploads = 0;
    std::atomic<io::MonotonicTime> kept_until;
  };

  template <class Update>
  void update(const std::string& repository, io::MonotonicTime now, io::Duration keep, Update apply);
  void remove_expired(io::MonotonicTime now);

  Series without_repository_;
  Series others_;
  mutable std::shared_mutex mutex_;  // Guards the structure of series_.
  std::unordered_map<std::string, Series> series_;
  std::atomic<io::MonotonicTime> first_expiry_;  // No series expires earlier.
};

}  // namespace hansa::metrics
