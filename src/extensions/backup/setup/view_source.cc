#include "extensions/backup/setup/view_source.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>

#include "catalog/view/view.h"
#include "extensions/backup/setup/backup_parts.h"
#include "extensions/backup/setup/served_source.h"
#include "host/bootstrap/last_contact.h"
#include "host/cli/client.h"
#include "host/cli/output.h"
#include "host/cli/values.h"
#include "host/node/identity.h"
#include "host/server/data_directory.h"
#include "net/cloud/timestamp.h"
#include "store/blob/disk/blob_paths.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::cli {
namespace {

// Reads the view and the blob files of a member that is not running. The readers of a source verify each blob.
class StoppedMember final : public backup::Source {
 public:
  StoppedMember(const node::Ports& ports, const std::string& root) : ports_(ports), root_(root), paths_(root) {}

  Result<void> open() {
    HANSA_RETURN_IF_ERROR(server::check_not_root(root_));
    HANSA_TRY(lock_, ports_.disk.lock(root_));
    HANSA_RETURN_IF_ERROR(node::read_identity(ports_.disk, root_));  // It refuses the format of a newer version.
    HANSA_TRY(replica_, meta::sqlite::Replica::open(ports_.disk, ports_.clock, ports_.log, {.path = root_ + "/view.db"},
                                                    {&tables_}));
    if (!replica_->position().origin.empty()) return {};
    return make_error(ErrorCode::corrupt, "the view in " + root_ + " is incomplete or damaged; use another member");
  }

  meta::Revision revision() const { return replica_->position().revision; }

  io::Task<Result<backup::Stream>> open_snapshot() override {
    return backup::stream_snapshot(
        {std::bind_front(&StoppedMember::read, this), std::bind_front(&StoppedMember::read_manifest, this), ports_.disk,
         ports_.random, root_},
        nullptr);
  }

  io::Task<Result<backup::Stream>> open_blob(backup::BlobEntry blob) override {
    if (blob.size == 0) co_return backup::Stream(std::make_shared<io::BufferedSource>(std::string()));
    co_return co_await open_file(blob.digest);
  }

  io::Task<Result<std::uint64_t>> stored_size(backup::BlobEntry blob) override {
    auto examine = [&] { return ports_.disk.info(paths_.file(blob.digest)); };
    HANSA_CO_TRY(const io::FileInfo info, co_await io::blocking(io::Pool::disk, std::move(examine)));
    co_return info.size;
  }

 private:
  Result<void> read(const backup::SnapshotPorts::Query& query) {
    HANSA_TRY(auto transaction, replica_->read());
    catalog::Snapshot view(std::move(transaction), decoded_);
    return query(view);
  }

  io::Task<Result<std::string>> read_manifest(catalog::Snapshot::Unloaded manifest) {
    HANSA_CO_TRY(backup::Stream file, co_await open_file(manifest.digest));
    HANSA_CO_TRY(std::string body, co_await io::read_to_end(std::move(file), oci::max_manifest_size));
    if (oci::Digest::compute(manifest.digest.algorithm(), as_bytes(body)) == manifest.digest) co_return body;
    co_return make_error(ErrorCode::corrupt, "the stored bytes of " + manifest.digest.text() + " are damaged");
  }

  io::Task<Result<backup::Stream>> open_file(oci::Digest digest) {
    auto work = [&] { return ports_.disk.open(paths_.file(digest), io::OpenMode::read); };
    HANSA_CO_TRY(auto file, co_await io::blocking(io::Pool::disk, std::move(work)));
    co_return backup::Stream(std::make_shared<backup::FileStream>(std::move(file)));
  }

  const node::Ports& ports_;
  const std::string root_;
  const blob::disk::BlobPaths paths_;
  std::unique_ptr<io::DirectoryLock> lock_;
  catalog::View tables_;
  catalog::DecodeCaches decoded_;
  std::unique_ptr<meta::sqlite::Replica> replica_;
};

Result<ChosenSource> open_member_view(const config::Config& config, OfflineNode& offline) {
  const node::Ports& ports = offline.ports();
  const std::string directory = server::node_directory(config);
  if (!config.storage.bucket && !ports.disk.info(directory + "/view.db")) {
    return make_error(ErrorCode::not_found,
                      directory + " has no view, which only a cluster member has; omit --from-view");
  }
  const auto contact = bootstrap::read_last_contact(ports.disk, directory);
  auto as_of = contact ? std::optional(contact->at) : std::nullopt;
  auto running = backup::connect_to_source(directory, offline.loops(), catalog::Freshness::local);
  if (running) return ChosenSource{*std::move(running), as_of};
  if (!is_not_running(running.error())) return running.error();
  if (config.storage.bucket)
    return std::move(running).error().with_context("on a bucket, --from-view needs a running node");
  auto stopped = std::make_unique<StoppedMember>(ports, directory);
  HANSA_RETURN_IF_ERROR(stopped->open());
  if (contact && stopped->revision() < contact->revision) as_of.reset();  // A power failure has set the view back.
  return ChosenSource{std::move(stopped), as_of};
}

std::string describe_age_of_view(std::optional<io::WallTime> as_of, io::WallTime now) {
  if (!as_of) return "whose age is unknown";
  const auto age = std::chrono::ceil<std::chrono::seconds>(std::max(now, *as_of) - *as_of);
  return fmt::format("which was last known to be current at {} ({} ago)", cloud::format_rfc3339(*as_of),
                     format_duration(age));
}

}  // namespace

Option from_view_option() {
  return flag("--from-view", "Without a quorum, use this member's copy of the metadata, which may be old");
}

Result<ChosenSource> open_chosen_source(const Call& call, const config::Config& config, OfflineNode& offline) {
  if (!call.has("--from-view")) {
    HANSA_TRY(auto current, open_backup_source(config, offline));
    return ChosenSource{std::move(current)};
  }
  HANSA_TRY(ChosenSource chosen, open_member_view(config, offline));
  print_note(fmt::format(
      "hansa: warning: reading this member's view, {}. Later pushes, deletes and revocations may be missing",
      describe_age_of_view(chosen.as_of, offline.ports().clock.wall())));
  return chosen;
}

}  // namespace hansa::cli
