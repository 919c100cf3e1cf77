#include "meta/log/health.h"

#include <utility>

namespace hansa::meta::log {

bool is_permanent(const Error& error) {
  switch (error.code) {
    case ErrorCode::unsupported:
    case ErrorCode::unauthenticated:
    case ErrorCode::denied:
    case ErrorCode::invalid:
    case ErrorCode::too_large:
    case ErrorCode::corrupt: return true;
    default: return false;
  }
}

Error to_unavailable(Error error) {
  if (error.code == ErrorCode::cancelled) return error;
  return make_error(ErrorCode::unavailable,
                    "the metadata store is unavailable; try again later (" + error.message + ")");
}

void Health::succeeded(Access access) {
  bool recovered = false;
  {
    const MutexLock guard(mutex_);
    recovered = std::exchange(access == Access::read ? reads_ : writes_, std::nullopt).has_value();
    if (access == Access::read) summary_.reachable = !stopped_;
  }
  if (recovered && access == Access::read) ports_.log.info("resumed reading the commit log");
  if (recovered && access == Access::write) ports_.log.info("resumed appending to the commit log");
}

void Health::failed(Access access, io::MonotonicTime began, const Error& error) {
  if (error.code == ErrorCode::cancelled) return;
  bool is_news = false;
  {
    const MutexLock guard(mutex_);
    if (stopped_) return;
    std::optional<Outage>& outage = access == Access::read ? reads_ : writes_;
    is_news = !outage || outage->error.code != error.code;
    outage = Outage{.since = outage ? outage->since : began, .error = error};
    if (access == Access::read) summary_.reachable = false;
  }
  if (is_news) {
    ports_.log.warn(access == Access::read ? "failed to read the commit log" : "failed to append to the commit log",
                    {{"url", ports_.commit_log.location()}, {"error", error.message}});
  }
  if (on_failure) on_failure();
}

Error Health::stop(Error reason) {
  {
    const MutexLock guard(mutex_);
    if (stopped_) return *stopped_;
    stopped_ = reason;
    summary_.reachable = false;
  }
  if (on_failure) on_failure();
  if (on_stop) on_stop(reason);
  return reason;
}

Error Health::stop_went_back(const std::string& evidence) {
  return stop(make_error(ErrorCode::corrupt,
                         "the commit log " + ports_.commit_log.location() + " was lost or went back: " + evidence +
                             "; remove any lifecycle rule or time to live that covers it, and put the missing items "
                             "back, or stop all nodes and run `hansa cluster restore`"));
}

Result<void> Health::admit(Access access) const {
  const MutexLock guard(mutex_);
  if (stopped_) return to_unavailable(*stopped_);
  const std::optional<Outage>& outage = reads_ || access == Access::read ? reads_ : writes_;
  if (outage && ports_.clock.monotonic() - outage->since >= timings_.fast_fail) return to_unavailable(outage->error);
  return {};
}

bool Health::is_failing(Access access) const {
  const MutexLock guard(mutex_);
  return (access == Access::read ? reads_ : writes_).has_value();
}

std::optional<Error> Health::stopped() const {
  const MutexLock guard(mutex_);
  return stopped_;
}

StoreHealth Health::summary() const {
  const MutexLock guard(mutex_);
  return summary_;
}

LogStatus Health::status() const {
  const MutexLock guard(mutex_);
  return status_;
}

}  // namespace hansa::meta::log
