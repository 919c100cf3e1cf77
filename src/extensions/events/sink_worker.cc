#include "extensions/events/sink_worker.h"

#include <memory>
#include <string>
#include <utility>

#include "base/io/backoff.h"
#include "base/io/problems.h"
#include "registry/manifest_loader.h"

namespace hansa::events {
namespace {

bool is_refusal(const Error& error) {
  return error.code == ErrorCode::too_large || error.code == ErrorCode::unsupported;
}

Result<std::unique_ptr<meta::KeyValue>> read_key(meta::MetadataStore& store, const std::string& key) {
  HANSA_TRY(const auto snapshot, store.snapshot());
  return snapshot->get(key);
}

// Returns true if garbage collection may have removed the body.
bool is_unreferenced(catalog::Catalog& catalog, const oci::Digest& digest) {
  return !catalog.read(&catalog::Snapshot::is_referenced, digest).value_or(true);
}

}  // namespace

io::Task<void> SinkWorker::run() {
  const io::TaskContext& context = co_await io::current_context();
  while (!context.cancelled()) {
    const std::optional<Position> position = backlog_.advance(sink_);
    if (!position) {
      co_await grown_.wait();
      continue;
    }
    const auto delivered = co_await deliver_record(*position);
    // The backlog may have been replaced meanwhile, and its positions are then the only valid ones.
    if (delivered && backlog_.contains(*position)) backlog_.set_delivered(sink_, *position);
    if (!delivered) static_cast<void>(co_await io::sleep_for(first_retry_delay));
  }
}

io::Task<Result<void>> SinkWorker::deliver_record(Position position) {
  co_await io::yield();  // A run of records that need no request must not occupy the event loop.
  HANSA_CO_TRY(const auto stored, read_key(ports_.store, position.key));
  if (!stored) co_return {};
  auto record = decode_record(stored->value);
  if (!record) {
    ++statistics_.unreadable;
    ports_.log.error("dropped an unreadable event", {{"sink", sink_}, {"error", record.error().message}});
    co_return {};
  }
  if (record->stored_size != 0) HANSA_CO_RETURN_IF_ERROR(co_await load_manifest(*record));
  for (std::size_t index = 0; index < record->count_events(); ++index) {
    if (!ports_.sinks.at(sink_).filter.selects_type(record->type_of(index))) continue;
    auto make = [&] { return make_event(*record, index, ports_.producer); };
    CloudEvent event = co_await registry::offload_if_large(record->manifest.size(), std::move(make));
    HANSA_CO_RETURN_IF_ERROR(co_await deliver_event(position, std::move(event)));
  }
  co_return {};
}

io::Task<Result<void>> SinkWorker::load_manifest(Record& record) {
  const auto repository = oci::RepositoryName::parse(record.repository);
  const auto digest = oci::Digest::parse(record.digest);
  if (!repository || !digest || record.stored_size > oci::max_manifest_size) co_return {};
  io::Backoff backoff(first_retry_delay, max_retry_delay);
  for (int attempt = 1;; ++attempt) {
    auto body = co_await ports_.read_manifest(*repository, *digest, record.stored_size);
    if (body) {
      record.manifest = *std::move(body);
      co_return {};
    }
    if (body.error().code == ErrorCode::cancelled) co_return body.error();
    if (attempt == max_manifest_reads || is_unreferenced(ports_.catalog, *digest)) {
      ports_.log.warn("failed to read a manifest; its events are sent without it",
                      {{"repository", record.repository}, {"digest", record.digest}, {"error", body.error().message}});
      co_return {};
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(backoff.next()));
  }
}

io::Task<Result<void>> SinkWorker::deliver_event(const Position& position, CloudEvent event) {
  int refusals = 0;
  for (io::Backoff backoff(first_retry_delay, max_retry_delay); backlog_.contains(position);) {
    const auto sent = co_await ports_.sinks.at(sink_).sink.send(event);
    if (sent) {
      ++statistics_.delivered;
      problems::note_success(ports_.log, problems::named("event_sink_failing"), std::to_string(sink_));
      break;
    }
    if (sent.error().code == ErrorCode::cancelled) co_return sent.error();
    ++statistics_.failures;
    problems::note_failure(
        ports_.log, {.type = problems::named("event_sink_failing"),
                     .instance = std::to_string(sink_),
                     .text = "cannot deliver events to sink " + std::to_string(sink_) + "; its log has the reason"});
    const io::BootTime now = ports_.catalog.boot_time();
    if (is_refusal(sent.error()) && ++refusals == max_refusals) {
      ++statistics_.refused;
      if (const auto count = refusal_log_.count(now)) {
        ports_.log.error("dropped an event that the receiver refuses",
                         {{"sink", sink_}, {"type", event.type}, {"error", sent.error().message}, {"count", *count}});
      }
      break;
    }
    if (const auto count = failure_log_.count(now)) {
      ports_.log.warn("failed to deliver an event; trying again",
                      {{"sink", sink_}, {"error", sent.error().message}, {"count", *count}});
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(backoff.next()));
  }
  co_return {};
}

}  // namespace hansa::events
