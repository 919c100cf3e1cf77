#include "app/server/event_service.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "extensions/events/http_sink.h"
#include "extensions/events/nats/nats_sink.h"
#include "host/node/components.h"
#include "net/http/curl/client.h"
#include "registry/manifest_loader.h"

namespace hansa::server {
namespace {

std::unique_ptr<events::Sink> make_event_sink(const events::SinkSettings& settings, io::asio::EventLoops& loops) {
  if (settings.type == events::SinkType::nats) return events::nats::make_nats_sink(settings);
  http::curl::ProxySettings proxies = http::curl::proxies_from_environment();
  if (!settings.proxy.empty()) proxies = {.http = settings.proxy, .https = settings.proxy, .exceptions = {}};
  return events::make_http_sink(settings, http::curl::make_client(loops, std::move(proxies)));
}

// The plane also has the body of a manifest that was deleted within the grace period, and a read counts as no pull.
io::Task<Result<std::string>> read_event_manifest(registry::BlobPlane* plane, oci::RepositoryName repository,
                                                  oci::Digest digest, std::uint64_t size) {
  registry::ManifestLoader loader(*plane, 0);
  HANSA_CO_TRY(const auto body, co_await loader.load(repository, digest, size));
  co_return *body;
}

io::Task<void> start_dispatcher(events::Dispatcher* dispatcher) {
  dispatcher->start();
  co_return;
}

void export_sink_metrics(metrics::Registry& registry, std::size_t index, const events::SinkStatistics& now) {
  const std::string sink = std::to_string(index);
  const auto counter = [&](const std::string& name, std::uint64_t total, const std::string& help) {
    registry.counter(name, help, {{"sink", sink}}).advance_to(static_cast<double>(total));
  };
  const auto gauge = [&](const std::string& name, std::uint64_t value, const std::string& help) {
    registry.gauge(name, help, {{"sink", sink}}).set(static_cast<double>(value));
  };
  const auto dropped = [&](const std::string& reason, std::uint64_t total) {
    registry
        .counter("hansa_events_dropped_total", "Events that a sink will never receive",
                 {{"sink", sink}, {"reason", reason}})
        .advance_to(static_cast<double>(total));
  };
  counter("hansa_events_delivered_total", now.delivered, "Events that a sink has confirmed to this node");
  counter("hansa_events_failed_attempts_total", now.failures, "Attempts to deliver an event that failed");
  gauge("hansa_events_pending", now.pending, "Events that a sink has not received yet; 0 except on the leader");
  gauge("hansa_events_oldest_pending_seconds", now.pending_seconds, "Age of the oldest of the pending events");
  dropped("overflow", now.overflowed);
  dropped("refused", now.refused);
  dropped("unreadable", now.unreadable);
}

}  // namespace

Result<void> check_sink_files(const events::Settings& settings) {
  for (std::size_t index = 0; index < settings.sinks.size(); ++index) {
    const events::SinkSettings& sink = settings.sinks[index];
    for (const std::string& file : {sink.credentials_file, sink.ca_file, sink.certificate_file, sink.key_file}) {
      if (file.empty() || ::access(file.c_str(), R_OK) == 0) continue;
      return errno_error(errno, file).with_context("extensions.events.sinks[" + std::to_string(index) + "]");
    }
  }
  return {};
}

Result<void> EventService::start(const config::Config& config) {
  registry::Hooks& hooks = ports_.node.components().hooks;
  hooks.add(outbox_);
  hooks.set(outbox_);
  return reload(config);
}

Result<void> EventService::reload(const config::Config& fresh) {
  if (fresh.events == settings_) return {};
  HANSA_CHECK(check_sink_files(fresh.events));
  outbox_.set_enabled(!fresh.events.sinks.empty());
  stop();
  settings_ = fresh.events;
  if (!settings_.sinks.empty()) start_delivery();
  return {};
}

void EventService::start_delivery() {
  events::DeliveryPorts delivery{.store = ports_.node.metadata(),
                                 .catalog = ports_.node.catalog(),
                                 .log = ports_.log,
                                 .statistics = statistics_,
                                 .read_manifest = std::bind_front(read_event_manifest, &ports_.node.components().plane),
                                 .sinks = {},
                                 .producer = settings_.producer};
  for (const events::SinkSettings& sink : settings_.sinks) {
    delivery.sinks.push_back({.id = sink.id, .sink = *sinks_.emplace_back(make_event_sink(sink, ports_.loops))});
  }
  measured_sinks_ = std::max(measured_sinks_.load(), sinks_.size());
  io::Executor& executor = ports_.loops.executor(0);
  dispatcher_ = std::make_unique<events::Dispatcher>(std::move(delivery), executor);
  io::asio::run_and_wait(executor, start_dispatcher(dispatcher_.get()));
}

void EventService::add_metrics(metrics::Registry& registry) {
  registry.before_scrape([this, &registry] {
    const std::size_t sinks = measured_sinks_;
    if (sinks == 0) return;
    registry.gauge("hansa_events_leader", "1 if this node delivers the events, otherwise 0")
        .set(statistics_.leader ? 1 : 0);
    registry.counter("hansa_events_unrecorded_total", "Lint failures that could not be written to the outbox")
        .advance_to(static_cast<double>(outbox_.unrecorded()));
    for (std::size_t index = 0; index < sinks; ++index) {
      export_sink_metrics(registry, index, statistics_.sinks.at(index));
    }
  });
}

// The outbox stays enabled, so that the changes of tasks that stop later still get their events.
void EventService::stop() {
  if (dispatcher_) io::asio::run_and_wait(ports_.loops.executor(0), dispatcher_->stop());
  dispatcher_.reset();
  sinks_.clear();
}

}  // namespace hansa::server
