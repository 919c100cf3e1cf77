#include "extensions/cache/node/disk_probe.h"

#include <chrono>
#include <string>

#include "base/io/every.h"
#include "base/io/wait.h"

namespace hansa::cache {
namespace {

constexpr io::Duration disk_probe_interval = std::chrono::seconds(5);
// The probe does not sync, so even a disk that is busy with large downloads answers well within this time.
constexpr io::Duration max_disk_probe_time = std::chrono::seconds(15);
constexpr problems::Type disk_problem = problems::named("cache_disk_failing");
constexpr const char* hung_disk_text =
    "has a disk that does not respond, so it passes every blob on from the registry; repair or replace the disk";

std::string failing_disk_text(const Error& error) {
  const bool is_full = error.code == ErrorCode::out_of_space;
  return "cannot write to its cache (" + error.message + "), so it downloads each blob again; " +
         (is_full ? "free space or inodes on the disk" : "check the disk and the permissions of the directory");
}

}  // namespace

DiskProbe::DiskProbe(blob::Cache& cache, io::Clock& clock, Logger& log)
    : cache_(cache),
      clock_(clock),
      log_(log),
      watch_(log, disk_problem, [this] { return is_hung() ? hung_disk_text : ""; }) {}

io::Task<void> DiskProbe::keep_probing() {
  return io::every(io::now_and_after(disk_probe_interval), [this] { return probe(); });
}

bool DiskProbe::is_hung() const {
  return is_running_ && clock_.monotonic() - began_at_.load() >= max_disk_probe_time;
}

io::Task<void> DiskProbe::probe() {
  began_at_ = clock_.monotonic();
  is_running_ = true;
  Result<void> written = co_await io::blocking(io::Pool::probes, [this] { return cache_.test_write(); });
  if (is_hung()) log_.warn("the disk of the cache did not respond for a while, so blobs were served without it");
  is_running_ = false;
  if (written && cache_.is_paused()) written = make_error(ErrorCode::io, "its log has the error");
  if (written) {
    problems::note_success(log_, disk_problem);
  } else {
    problems::note_failure(log_, {.type = disk_problem, .text = failing_disk_text(written.error())});
  }
}

}  // namespace hansa::cache
