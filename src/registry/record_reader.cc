#include "registry/record_reader.h"

#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "catalog/records/key_names.h"
#include "cluster/membership/scaling.h"

namespace hansa::registry {
namespace {

constexpr std::string_view record_verb = "account.get";
constexpr io::Duration record_request_timeout = std::chrono::seconds(1);
constexpr io::Duration record_request_backoff = std::chrono::seconds(2);

io::Task<void> ask_peer_for_record(io::PeerNetwork* peers, io::NodeId peer, std::string arguments,
                                   std::optional<std::string>* first, io::TaskScope* scope) {
  io::PeerRequest request{.verb = std::string(record_verb), .arguments = std::move(arguments), .body = nullptr};
  const auto answer =
      co_await io::with_deadline(record_request_timeout, peers->call(std::move(peer), std::move(request)));
  if (!answer || *first) co_return;
  *first = find_json_string(parse_json(answer->result), "value");
  if (*first) scope->cancel();
}

}  // namespace

io::Task<Result<ReadPoint>> RecordReader::begin(const std::string& key, std::string client) {
  ResourceBudget::Handle slot;
  if (cluster_) {
    HANSA_CO_TRY(const bool known, is_known(key));
    if (!known) {
      HANSA_CO_TRY(slot, unknown_.reserve(1, 0, std::move(client)));
    }
  }
  HANSA_CO_TRY(ReadPoint point, co_await begin_unlimited(key));
  point.slot = std::move(slot);
  co_return point;
}

io::Task<Result<ReadPoint>> RecordReader::begin_unlimited(const std::string& key) {
  ReadPoint point;
  // It has no deadline, because a stale view could miss a revocation, and a store that is only slow would still accept
  // that client's writes.
  auto passed = co_await catalog_.begin_read(key);
  if (passed) {
    point.barrier = {.revision = passed->revision, .round = passed->round};
    point.leased = catalog::is_leased(*passed);
    co_return point;
  }
  const ErrorCode code = passed.error().code;
  if (!cluster_ || (code != ErrorCode::unavailable && code != ErrorCode::timeout)) co_return std::move(passed).error();
  point.outage = std::move(passed).error();
  co_return point;
}

Result<bool> RecordReader::is_known(const std::string& key) {
  {
    Entry& entry = entry_for(key);
    const MutexLock guard(entry.mutex);
    if (entry.key == key && entry.record != nullptr) return true;
  }
  return catalog_.read(catalog::has_record, key);
}

RecordReader::Untyped RecordReader::read_view(meta::Revision at_least, const std::string& key, Decoder decoder,
                                              meta::Revision& revision) {
  Entry& entry = entry_for(key);
  const io::BootTime now = catalog_.boot_time();
  {
    const MutexLock guard(entry.mutex);
    if (entry.key == key && entry.revision >= at_least && now - entry.read_at < record_recheck_interval) {
      revision = entry.revision;
      return entry.record;
    }
  }
  HANSA_TRY(auto view, catalog_.snapshot());
  HANSA_TRY(const auto stored, view.get(key));
  revision = view.revision();
  const MutexLock guard(entry.mutex);
  // Made-up credentials must not displace real ones.
  if (stored == nullptr && entry.key != key && entry.record != nullptr) return nullptr;
  if (stored == nullptr) {
    entry.record = nullptr;
    entry.value.clear();
  } else if (entry.key != key || entry.record == nullptr || entry.value != stored->value) {
    HANSA_TRY(entry.record, decoder(stored->value));
    entry.value = std::move(stored->value);
  }
  entry.key = key;
  entry.revision = view.revision();
  entry.read_at = now;
  return entry.record;
}

io::Task<RecordReader::Untyped> RecordReader::read_during_outage(const Error& outage, const std::string& key,
                                                                 Decoder decoder) {
  const std::optional<std::string> answer = co_await ask_peers(key);
  if (answer && !answer->empty()) co_return decoder(*answer);
  if (answer) {
    HANSA_CO_RETURN_IF_ERROR(note_deletion(key));
    co_return Untyped(nullptr);
  }
  if (!catalog_.passed_within(cluster_->max_staleness)) co_return outage;
  HANSA_CO_TRY(const bool deleted, is_reported_deleted(key));
  meta::Revision revision = 0;
  HANSA_CO_TRY(auto record, read_view(std::numeric_limits<meta::Revision>::max(), key, decoder, revision));
  if (deleted || record == nullptr) co_return outage;
  co_return record;
}

Result<void> RecordReader::note_deletion(const std::string& key) {
  HANSA_TRY(auto view, catalog_.snapshot());
  HANSA_TRY(const meta::Revision mod, view.mod_of(key));
  if (mod == 0) return {};  // Made-up credentials must not displace real ones.
  const MutexLock guard(mutex_);
  reported_deletions_.erase(key);
  if (reported_deletions_.size() >= max_reported_deletions) {
    reported_deletions_.clear();
    distrusted_revision_ = view.revision();
  }
  reported_deletions_.emplace(key, mod);
  return {};
}

Result<bool> RecordReader::is_reported_deleted(const std::string& key) {
  HANSA_TRY(auto view, catalog_.snapshot());
  HANSA_TRY(const meta::Revision mod, view.mod_of(key));
  const MutexLock guard(mutex_);
  if (distrusted_revision_ == view.revision()) return true;
  const auto found = reported_deletions_.find(key);
  return found != reported_deletions_.end() && found->second == mod;
}

io::Task<std::optional<std::string>> RecordReader::ask_peers(const std::string& key) {
  const auto now = [this] { return catalog_.boot_time().since_boot.count(); };
  // If no peer could answer a moment ago, asking again would only slow down every request.
  if (cluster_->peers == nullptr || now() - last_peer_failure_.load() < record_request_backoff.count())
    co_return std::nullopt;
  const std::string arguments = format_json({{"key", key}});
  io::TaskContext& context = co_await io::current_context();
  const io::InPhase phase(context, io::Phase::peer);
  io::TaskScope scope(context);
  std::optional<std::string> first;
  const auto members = cluster_->members->members();
  for (const auto* member :
       cluster::some_peers(members, cluster_->members->self(), static_cast<std::uint64_t>(now()))) {
    scope.spawn("ask a peer for an account",
                ask_peer_for_record(cluster_->peers, member->id, arguments, &first, &scope));
  }
  co_await scope.join();
  // A client that disconnects must not be able to switch this node to its own view.
  if (!first && !context.cancelled()) last_peer_failure_ = now();
  co_return first;
}

io::Task<Result<io::PeerResponse>> RecordReader::on_get(io::PeerRequest request) {
  const auto key = find_json_string(parse_json(request.arguments), "key");
  if (!key || !(key->starts_with(catalog::key_name::any_account) || key->starts_with(catalog::key_name::name_space))) {
    co_return make_error(ErrorCode::invalid, Subject::request, "malformed account.get request");
  }
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  HANSA_CO_TRY(auto stored, catalog_.read(&catalog::Snapshot::get, *key));
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.await_stable(*key));
  const Json result = {{"value", stored ? stored->value : std::string()}};
  co_return io::PeerResponse{.result = result.dump(), .body = nullptr};
}

void RecordReader::serve(cluster::PeerDispatch& dispatch) {
  dispatch.on(std::string(record_verb),
              [this](io::NodeId, io::PeerRequest request) { return on_get(std::move(request)); });
}

}  // namespace hansa::registry
