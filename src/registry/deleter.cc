#include "registry/deleter.h"

#include <vector>

namespace hansa::registry {

io::Task<Result<void>> Deleter::submit(oci::RepositoryName repository, catalog::Change change) {
  auto done = co_await catalog_.submit(change);
  if (!done && done.error().code == ErrorCode::unavailable && done.error().subject == Subject::repository) {
    HANSA_CO_TRY(const bool loaded, co_await load_missing_references(std::move(repository)));
    if (loaded) done = co_await catalog_.submit(std::move(change));
  }
  if (!done) co_return std::move(done).error();
  co_return {};
}

io::Task<Result<bool>> Deleter::load_missing_references(oci::RepositoryName repository) {
  constexpr std::size_t batch_size = 20;
  HANSA_CO_TRY(const auto missing, catalog_.read(&catalog::Snapshot::unloaded, batch_size, repository));
  bool any = false;
  for (const auto& entry : missing) {
    const auto loaded = co_await load_references(entry);
    any = any || loaded;
    if (loaded) continue;
    if (loaded.error().code == ErrorCode::cancelled) co_return loaded.error();
    log_.warn("failed to load the references of a manifest; content that it may reference cannot be deleted",
              {{"repository", repository.text()}, {"digest", entry.digest.text()}, {"error", loaded.error().message}});
  }
  co_return any;
}

io::Task<Result<void>> Deleter::load_references(catalog::Snapshot::Unloaded entry) {
  HANSA_CO_TRY(const auto reader, co_await plane_.open(entry.repository, entry.digest));
  const std::uint64_t size = reader->size();
  HANSA_CO_TRY(const auto body, co_await loader_.load(entry.repository, entry.digest, size));
  HANSA_CO_TRY(auto parsed, co_await parse_manifest_body(entry.media_type, body));
  auto manifest = std::make_shared<const oci::Manifest>(std::move(parsed));
  catalog::Planner plan = [name = entry.repository, digest = entry.digest,
                           manifest](const catalog::Planning& planning) {
    return plan_load_references(planning, name, digest, manifest);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(plan), planning_weight(*manifest)));
  co_return {};
}

}  // namespace hansa::registry
