#include "extensions/scan/database_updater.h"

#include <chrono>
#include <cstdint>
#include <utility>

#include "catalog/internal_repository.h"
#include "catalog/jobs/runner.h"
#include "catalog/jobs/task_leader.h"
#include "extensions/scan/database_format.h"
#include "extensions/scan/results/report_reader.h"
#include "extensions/scan/schedule.h"
#include "registry/consistent_reader.h"
#include "store/blob/store.h"

namespace hansa::scan {
namespace {

class LimitedSource final : public io::ByteSource {
 public:
  LimitedSource(std::shared_ptr<io::ByteSource> source, std::uint64_t limit)
      : source_(std::move(source)), rest_(limit) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_TRY(const std::size_t count, co_await source_->read(out));
    if (count > rest_) co_return make_error(ErrorCode::too_large, "the layer is larger than its manifest says");
    rest_ -= count;
    co_return count;
  }

 private:
  const std::shared_ptr<io::ByteSource> source_;
  std::uint64_t rest_;
};

constexpr jobs::Job update_job = jobs::named("update-scan-databases");
constexpr io::Duration update_poll_interval = std::chrono::seconds(1);  // A poll reads only the local view.
constexpr io::Duration update_error_delay = std::chrono::seconds(15);
constexpr std::size_t max_update_error_bytes = 1000;

// Returns true if a check is due and no node is making one.
Result<bool> should_lead_updates(catalog::Catalog& catalog, std::span<DatabaseUpdater> updaters) {
  bool any = false;
  for (DatabaseUpdater& updater : updaters) {
    HANSA_TRY(const bool due, updater.is_due());
    any = any || due;
  }
  if (!any) return false;
  HANSA_TRY(const meta::Revision leader,
            catalog.read(&catalog::Snapshot::mod_of, catalog::keys::task(update_job.task)));
  return leader == 0;
}

io::Task<Result<void>> update_due_databases(const Ports& ports, std::span<DatabaseUpdater> updaters,
                                            jobs::Round& round) {
  HANSA_CO_TRY(const bool lead, should_lead_updates(ports.catalog, updaters));
  if (!lead) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await jobs::wait_if_slow(ports.catalog));
  round.resign_at_end();
  HANSA_CO_TRY(const auto leadership, co_await round.lead());
  if (!leadership) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.barrier());
  for (DatabaseUpdater& updater : updaters) {
    HANSA_CO_TRY(const bool due, updater.is_due());
    if (due) HANSA_CO_RETURN_IF_ERROR(co_await updater.update(*leadership));
  }
  co_return {};
}

}  // namespace

DatabaseOrigin::DatabaseOrigin(const Ports& ports, DatabaseSource source, std::shared_ptr<upstream::Client> client)
    : ports_(ports), source_(std::move(source)), client_(std::move(client)) {}

Result<std::optional<std::string>> DatabaseOrigin::offered(catalog::Snapshot& view) const {
  if (client_) return std::optional<std::string>();
  HANSA_TRY(const auto state, registry::resolve_manifest(view, source_.repository, source_.reference));
  return std::optional(state ? state->digest.text() : std::string());
}

io::Task<Result<upstream::FetchedManifest>> DatabaseOrigin::manifest() {
  if (client_) co_return co_await client_->get_manifest(at_upstream(), source_.reference);
  HANSA_CO_TRY(const auto state,
               ports_.catalog.read(registry::resolve_manifest, source_.repository, source_.reference));
  if (!state) {
    co_return make_error(ErrorCode::not_found, "this registry does not have it yet; push it to the repository " +
                                                   source_.repository.text() + " as " +
                                                   oci::to_string(source_.reference));
  }
  HANSA_CO_TRY(std::string body,
               co_await read_whole_blob(ports_.plane, source_.repository, state->digest, oci::max_manifest_size));
  co_return upstream::FetchedManifest{state->digest, state->media_type, std::move(body)};
}

io::Task<Result<std::shared_ptr<io::ByteSource>>> DatabaseOrigin::open(oci::Descriptor layer) {
  std::shared_ptr<io::ByteSource> body;
  if (client_) {
    HANSA_CO_TRY(auto download, co_await client_->open_blob(at_upstream(), layer.digest, 0));
    body = std::move(download.body);
  } else {
    HANSA_CO_TRY(auto reader, co_await ports_.plane.open(source_.repository, layer.digest));
    body = std::make_shared<blob::ReaderBody>(std::move(reader), 0);
  }
  co_return std::shared_ptr<io::ByteSource>(std::make_shared<LimitedSource>(std::move(body), layer.size));
}

DatabaseUpdater::DatabaseUpdater(const Ports& ports, Workspace& workspace, DatabaseKind kind, DatabaseOrigin origin,
                                 io::Duration interval)
    : ports_(ports), workspace_(workspace), kind_(kind), origin_(std::move(origin)), interval_(interval) {}

Result<bool> DatabaseUpdater::is_due() {
  return ports_.catalog.read([&](catalog::Snapshot& view) -> Result<bool> {
    HANSA_TRY(const auto stored, read_database(view, kind_));
    adopted_ = adopted_ || stored.record.source == origin_.source().text;
    SourceFacts facts{.source = origin_.source().text, .offered = {}, .adopted = adopted_, .interval = interval_};
    HANSA_TRY(facts.offered, origin_.offered(view));
    HANSA_TRY(facts.requested, view.mod_of(keys::update));
    return is_check_due(stored, facts, ports_.now_ms());
  });
}

io::Task<Result<DatabaseUpdater::Fetched>> DatabaseUpdater::fetch(std::string& offered) {
  HANSA_CO_TRY(const auto artifact, co_await origin_.manifest());
  offered = artifact.digest.text();
  HANSA_CO_TRY(const auto manifest, oci::parse_manifest(artifact.media_type, as_bytes(artifact.body)));
  HANSA_CO_TRY(const oci::Descriptor layer, database_layer(kind_, manifest));
  HANSA_CO_TRY(const bool present, co_await has_blob(ports_, catalog::internal_repository(), layer.digest));
  if (!present) {
    HANSA_CO_TRY(const auto body, co_await origin_.open(layer));
    ++ports_.statistics.downloads[static_cast<std::size_t>(kind_)];
    HANSA_CO_RETURN_IF_ERROR(co_await upload_blob(ports_, catalog::internal_repository(), layer.digest, *body));
  }
  // Scans remove old versions too, but a registry may have no image to scan.
  HANSA_CO_TRY(Databases in_use, ports_.catalog.read(read_databases));
  HANSA_CO_RETURN_IF_ERROR(co_await workspace_.keep_only(std::move(in_use)));
  HANSA_CO_TRY(std::string updated_at, co_await workspace_.install(kind_, layer.digest));
  ports_.log.info(present ? "found no new trivy database" : "fetched a trivy database",
                  {{"database", to_string(kind_)}, {"digest", layer.digest.text()}, {"updated_at", updated_at}});
  co_return Fetched{keep_for(keys::database(kind_), layer.digest, layer.size), std::move(updated_at)};
}

RecordChange DatabaseUpdater::record_check(catalog::TaskLeadership leadership, std::string offered,
                                           Result<DatabaseVersion> outcome) const {
  return [=, this](const catalog::Planning& planning, meta::Commit& commit) -> Result<std::optional<Content>> {
    HANSA_RETURN_IF_ERROR(compare_leadership(planning, leadership, commit));
    HANSA_TRY(auto stored, read_database(planning.view, kind_));
    DatabaseRecord& record = stored.record;
    const auto before = record.current.transform([](const DatabaseVersion& version) { return version.archive; });
    if (outcome) record.current = *outcome;
    record.source = origin_.source().text;
    record.checked_ms = ports_.now_ms();
    record.error = outcome ? "" : outcome.error().message.substr(0, max_update_error_bytes);
    record.failures = outcome ? 0 : record.failures + 1;
    record.offered = offered;
    catalog::replace_record(commit, keys::database(kind_), stored.mod, record);
    return before;
  };
}

io::Task<Result<void>> DatabaseUpdater::update(catalog::TaskLeadership leadership) {
  // A local artifact that cannot be read must count as seen, or it would be checked again at once.
  HANSA_CO_TRY(const auto local, ports_.catalog.read([&](catalog::Snapshot& view) { return origin_.offered(view); }));
  std::string offered = local.value_or("");
  const auto fetched = co_await fetch(offered);
  Result<void> done = fetched ? Result<void>{} : fetched.error();
  if (fetched) {
    const DatabaseVersion version{fetched->kept.content, fetched->updated_at};
    done = co_await commit_with_content(ports_, fetched->kept, record_check(leadership, offered, version));
  }
  if (done || done.error().code == ErrorCode::cancelled) co_return done;
  ports_.log.error("failed to update a trivy database; any earlier version stays in use",
                   {{"database", to_string(kind_)}, {"url", origin_.source().text}, {"error", done.error().message}});
  co_return co_await commit_record(ports_, record_check(leadership, offered, done.error()));
}

io::Task<void> run_updates(const Ports& ports, std::span<DatabaseUpdater> updaters) {
  return jobs::run(ports.catalog, ports.log,
                   {.job = update_job,
                    .period = update_poll_interval,
                    .first = jobs::at_once,
                    .after_failure = update_error_delay,
                    .failure = "failed to check the trivy databases"},
                   std::bind_front(update_due_databases, std::cref(ports), updaters));
}

}  // namespace hansa::scan
