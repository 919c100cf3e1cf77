#include "host/node/outage.h"

#include <chrono>

#include "base/io/backoff.h"
#include "base/io/http_retry.h"
#include "base/io/wait.h"

namespace hansa::node {
namespace {

constexpr io::Duration first_outage_pause = std::chrono::milliseconds(300);
constexpr io::Duration max_outage_pause = std::chrono::seconds(3);

}  // namespace

bool is_metadata_outage(const Error& error) {
  return io::is_transient(error.code) || error.code == ErrorCode::ambiguous;
}

io::Task<Result<void>> repeat_during_outage(Logger& log, StartStep step) {
  for (io::Backoff pauses(first_outage_pause, max_outage_pause);;) {
    const Result<void> done = co_await step();
    if (done || !is_metadata_outage(done.error())) co_return done;
    log.warn("waiting for the metadata store", {{"error", done.error().message}});
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pauses.next()));
  }
}

}  // namespace hansa::node
