#include "registry/maintenance/gc/reference_loader.h"

#include <memory>
#include <set>

#include "base/io/backoff.h"
#include "base/io/wait.h"
#include "catalog/jobs/runner.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t unloaded_page = 20;  // Manifests that are listed at a time.

}  // namespace

io::Task<void> ReferenceLoader::run() {
  static constexpr io::Duration poll_interval = std::chrono::seconds(1);
  static constexpr io::Duration max_backoff = std::chrono::minutes(1);
  const auto work = [this, pause = poll_interval](jobs::Round& round) mutable -> io::Task<Result<void>> {
    HANSA_CO_TRY(const std::size_t failed, co_await load_all());
    // Back off, so that a permanently lost body is not fetched and logged every second.
    pause = failed != 0 ? io::doubled(pause, 1, max_backoff) : poll_interval;
    round.next_in(pause);
    co_return {};
  };
  return jobs::run(deps_.catalog, deps_.log,
                   {.job = jobs::named("load-references"),
                    .period = poll_interval,
                    .failure = "failed to load the references of large manifests",
                    .level = LogLevel::debug},
                   work);
}

// Committing a record again changes nothing in a view that already has its references, so every node may do this.
io::Task<Result<std::size_t>> ReferenceLoader::load_all() {
  std::set<std::pair<std::string, oci::Digest>> tried;
  std::size_t failed = 0;
  while (true) {
    HANSA_CO_TRY(auto missing, deps_.catalog.read(&catalog::Snapshot::unloaded, failed + unloaded_page, std::nullopt));
    std::erase_if(missing,
                  [&tried](const auto& entry) { return !tried.emplace(entry.repository.text(), entry.digest).second; });
    if (missing.empty()) co_return failed;
    for (const auto& entry : missing) {
      auto loaded = co_await load_one(entry);
      if (loaded) continue;
      if (loaded.error().code == ErrorCode::cancelled) co_return loaded.error();
      ++failed;
      deps_.log.warn("failed to load the references of a manifest; garbage collection skips its repository",
                     {{"repository", entry.repository.text()},
                      {"digest", entry.digest.text()},
                      {"error", loaded.error().message}});
    }
  }
}

io::Task<Result<void>> ReferenceLoader::load_one(catalog::Snapshot::Unloaded entry) {
  HANSA_CO_TRY(const auto body, co_await deps_.read_body(entry.digest));
  auto read = [&entry, &body] { return oci::parse_manifest(entry.media_type, as_bytes(body)); };
  HANSA_CO_TRY(auto parsed, co_await io::blocking(io::Pool::maintenance, std::move(read)));
  auto manifest = std::make_shared<const oci::Manifest>(std::move(parsed));
  catalog::Planner plan = [name = entry.repository, digest = entry.digest,
                           manifest](const catalog::Planning& planning) {
    return plan_load_references(planning, name, digest, manifest);
  };
  auto loaded = co_await deps_.catalog.submit(std::move(plan), catalog::Weight::heavy);
  if (!loaded && loaded.error().code != ErrorCode::not_found) co_return loaded.error();
  co_return {};
}

}  // namespace hansa::maintenance
