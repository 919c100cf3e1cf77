// The start of a former member while etcd has no quorum or no space. It serves pulls from its view as a member that had
// kept running would (P6). It commits nothing and runs no job until it has made the checks of a normal start.
#include "base/io/wait.h"
#include "host/node/disk_node.h"

namespace hansa::node {
namespace {

// Long enough for an election among voters that start together.
constexpr io::Duration quorum_wait = std::chrono::seconds(10);
constexpr io::Duration late_registration_delay = std::chrono::milliseconds(300);
constexpr io::Duration full_disk_retry_delay = std::chrono::seconds(2);

bool is_outage(const Error& error) {
  return is_metadata_outage(error) || error.cause == ErrorCause::metadata_full;
}

bool is_full_disk(const Error& error) {
  return error.code == ErrorCode::out_of_space && error.subject == Subject::file;
}

// SQLite may also be unable to settle the commit, or to delete the liveness record of the previous process.
bool is_full_database(const Error& error) {
  return error.code == ErrorCode::out_of_space || error.code == ErrorCode::ambiguous ||
         (error.code == ErrorCode::conflict && error.subject == Subject::none);
}

}  // namespace

// Returns false if the normal start should follow.
io::Task<Result<bool>> DiskNode::resume_without_writes() {
  if (!etcd_store_ || identity_.filling || identity_.unchecked) co_return false;
  const auto& last_barrier = options_.cluster->last_barrier;
  bool from_old_view = false;
  if (last_barrier) {
    const auto reached = co_await io::with_deadline(quorum_wait, etcd_store_->ready());
    if (!reached && reached.error().code == ErrorCode::cancelled) co_return reached.error();
    from_old_view = !reached && is_outage(reached.error()) && !etcd_store_->health().reachable &&
                    etcd_store_->resume_view(last_barrier->revision);
  }
  if (!from_old_view) {
    HANSA_CO_RETURN_IF_ERROR(co_await etcd_store_->ready());
    if (!etcd_store_->health().refuses_all_writes) co_return false;
  }
  HANSA_CO_RETURN_IF_ERROR(
      open_catalog_now(*etcd_store_, from_old_view ? std::optional(last_barrier->began) : std::nullopt));
  bool unchanged = false;
  {
    HANSA_CO_TRY(auto view, catalog_->snapshot());
    HANSA_CO_TRY(const auto before, view.node(identity_.node));
    HANSA_CO_TRY(const auto watermark, view.watermark(identity_.node));
    // Only the cluster can confirm new addresses.
    unchanged = before && before->record.state == catalog::NodeState::active &&
                before->record.addresses.peer == options_.cluster->peer &&
                is_same_disk(identity_, before->record, watermark ? &watermark->record : nullptr);
  }
  if (!unchanged || !check_no_restore()) {
    catalog_.reset();
    co_return false;
  }
  HANSA_CO_RETURN_IF_ERROR(check_identity());
  observed_store_->hold_commits(true);
  HANSA_CO_RETURN_IF_ERROR(open_cluster_runtime());
  if (from_old_view) {
    ports_.log.warn("starting from the local view because etcd has not answered yet; serving only pulls until it does");
  } else {
    ports_.log.warn("starting without a registration because etcd is full; serving only pulls until it has space");
  }
  co_return true;
}

// The store logs why it is full and what to do.
io::Task<Result<void>> DiskNode::await_writable_store() {
  while (etcd_store_->health().refuses_all_writes)
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(late_registration_delay));
  co_return {};
}

io::Task<Result<void>> DiskNode::confirm_resumed_start() {
  HANSA_CO_RETURN_IF_ERROR(co_await etcd_store_->ready());
  HANSA_CO_RETURN_IF_ERROR(co_await await_writable_store());
  if (options_.cluster->admit) HANSA_CO_RETURN_IF_ERROR(co_await options_.cluster->admit());
  // A copy of a running member must not commit with that member's disk id (H4).
  for (io::Duration waited{};; waited += late_registration_delay) {
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_->barrier());
    HANSA_CO_TRY(const auto alive, catalog_->read(&catalog::Snapshot::alive, identity_.node));
    if (!alive) break;
    if (waited > catalog_->stretched(cluster::registration_timeout) + alive->record.added_ttl()) {
      co_return make_error(ErrorCode::conflict,
                           "another process is alive as node " + identity_.node + "; stop one of them");
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(late_registration_delay));
  }
  HANSA_CO_RETURN_IF_ERROR(check_metadata_format());
  HANSA_CO_RETURN_IF_ERROR(check_no_restore());
  const Identity resumed = identity_;
  HANSA_CO_RETURN_IF_ERROR(check_identity());
  if (identity_.disk == resumed.disk && identity_.filling == resumed.filling) co_return {};
  identity_ = resumed;  // The blob store has the old disk id, so the next start must make the change.
  co_return make_error(ErrorCode::conflict,
                       "the cluster does not know this data directory as it is; start the node again");
}

// Lets a node that has run before serve pulls although a full disk or etcd has refused the registration. Returns
// `refusal` in any other case.
Result<void> DiskNode::defer_registration(Error refusal) {
  // etcd may raise NOSPACE during the start, as it does while its quota is raised on one voter after another.
  if (refusal.cause == ErrorCause::metadata_full && cluster_ && !check_files_ && !identity_.boot.empty() &&
      !options_.restoring) {
    observed_store_->hold_commits(true);
    cluster_->release_lease();
    return {};
  }
  const bool can_serve = etcd_store_ ? is_full_disk(refusal) && !check_files_ : is_full_database(refusal);
  if (!can_serve || identity_.boot.empty() || options_.restoring) return refusal;
  if (etcd_store_) {
    observed_store_->hold_commits(true);
    observed_store_->set_disk_full(true);
    if (!cluster_) HANSA_RETURN_IF_ERROR(open_cluster_runtime());
  }
  ports_.log.warn(
      "failed to record this start on the disk; serving only pulls until there is space",
      {{"path", options_.root}, {"error", refusal.code == ErrorCode::conflict ? "the disk is full" : refusal.message}});
  return {};
}

io::Task<void> DiskNode::register_after_outage() {
  while (sqlite_store_) {
    if (!co_await io::sleep_for(full_disk_retry_delay)) co_return;
    if (!co_await commit_registration()) continue;  // The health checks report the cause.
    ports_.log.info("recorded this start on the disk; accepting writes");
    co_return run_jobs();
  }
  while (true) {
    auto done = co_await confirm_resumed_start();
    if (done) done = co_await store_identity(0);  // Commits stay held while the disk is full.
    if (done) {
      observed_store_->hold_commits(false);
      done = co_await commit_registration();
    }
    if (done) break;
    observed_store_->hold_commits(true);
    if (done.error().code == ErrorCode::cancelled) co_return;
    const bool full = is_full_disk(done.error());
    observed_store_->set_disk_full(full);
    if (!full && !is_outage(done.error())) co_return options_.cluster->on_refusal(done.error());
    cluster_->release_lease();  // The attempt may have registered after all.
    const io::Duration delay = full ? full_disk_retry_delay : late_registration_delay;
    if (!co_await io::sleep_for(delay)) co_return;
  }
  ports_.log.info("registered with the cluster after the outage; accepting writes");
  run_jobs();
}

}  // namespace hansa::node
