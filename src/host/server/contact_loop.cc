#include "host/server/contact_loop.h"

#include "base/io/wait.h"

namespace hansa::server {
namespace {

constexpr io::Duration contact_record_interval = std::chrono::seconds(5);

}  // namespace

io::Task<void> contact_loop(node::Node& node, Logger& log,
                            std::function<Result<void>(const meta::StoreHealth&)> record) {
  io::BootTime recorded;
  do {
    auto update = [&]() -> Result<void> {
      const auto health = node.status().metadata;
      if (!health || !health->passed_once || health->last_barrier == recorded) return {};
      HANSA_CHECK(record(*health));
      recorded = health->last_barrier;
      return {};
    };
    const auto done = co_await io::blocking(io::Pool::disk, std::move(update));
    if (!done) log.debug("failed to record the last contact with the metadata", {{"error", done.error().message}});
  } while (co_await io::sleep_for(contact_record_interval));
}

}  // namespace hansa::server
