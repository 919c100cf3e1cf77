#include "registry/upload/sessions.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crypto/mac.h"
#include "base/io/late_cancellation.h"
#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/mutant.h"
#include "registry/permissions.h"
#include "registry/plane/local_disk.h"

namespace hansa::registry {
namespace {

std::string session_id_mac(std::string_view secret, const oci::RepositoryName& repository, std::string_view user,
                           std::string_view prefix) {
  constexpr std::size_t mac_characters = 32;
  // Repository names contain no line breaks, so the concatenation is unambiguous.
  const std::string text = std::string(prefix) + "\n" + repository.text() + "\n" + std::string(user);
  return crypto::hmac_sha256_hex(secret, text).substr(0, mac_characters);
}

constexpr io::Duration session_poll_interval = std::chrono::milliseconds(50);

Error unknown_upload() {
  return make_error(ErrorCode::not_found, Subject::upload,
                    "no such upload: it ended, expired, or belongs to another repository or user; start a new one");
}

Error too_many_open_by_client(const std::string& client, std::size_t limit) {
  return make_error(ErrorCode::too_many, Subject::upload,
                    fmt::format("the {} has reached its quota of open uploads (at most {}); finish or cancel some, try "
                                "again later, or raise http.limits.uploadsPerClient",
                                client, limit));
}

Error too_many_open(std::size_t limit) {
  return make_error(
      ErrorCode::too_many, Subject::upload,
      fmt::format("too many uploads are open ({}); try again later, or raise http.limits.uploads", limit));
}

Error too_many_bytes(const std::string& client, std::uint64_t limit, std::string_view key) {
  return make_error(ErrorCode::too_many, Subject::upload,
                    fmt::format("the unfinished uploads of {} would exceed the limit of {} bytes; finish or cancel "
                                "some, try again later, or raise http.limits.{}",
                                client, limit, key));
}

Error upload_too_large(std::uint64_t limit, bool per_client) {
  return make_error(
      ErrorCode::too_large, Subject::upload,
      fmt::format("this upload exceeds the limit of {} bytes for unfinished uploads (http.limits.uploadBytes{})", limit,
                  per_client ? "PerClient" : ""));
}

// Returns the size limit for a single upload of `client`, or 0 if there is none.
std::uint64_t max_upload_size(const SessionOptions& options, const std::string& client) {
  const std::uint64_t per_client = client.empty() ? 0 : options.max_bytes_per_client;
  if (options.max_bytes == 0 || per_client == 0) return std::max(options.max_bytes, per_client);
  return std::min(options.max_bytes, per_client);
}

io::Task<void> discard_session(std::shared_ptr<UploadSession> session, Result<void>* outcome) {
  auto discarded = co_await session->discard();
  if (!discarded) *outcome = std::move(discarded);
}

// Every session is discarded even if another one fails, because a session that stayed acquired could neither be used
// nor expire. They run in parallel because each may have to wait for an unresponsive peer or bucket.
io::Task<Result<void>> discard_sessions(const std::vector<std::shared_ptr<UploadSession>>& sessions) {
  Result<void> outcome;
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  for (const auto& session : sessions) scope.spawn("discard an upload", discard_session(session, &outcome));
  co_await scope.join();
  co_return outcome;
}

}  // namespace

std::string SessionIds::make(io::Random& random, const oci::RepositoryName& repository, std::string_view user,
                             oci::Algorithm algorithm, std::string_view token_fingerprint) const {
  constexpr std::size_t random_bytes = 16;
  const std::string node = node_.empty() ? "" : node_ + "_";
  const std::string prefix =
      fmt::format("{}{}{}-{}", node, random.hex(random_bytes), token_fingerprint, oci::to_string(algorithm));
  return prefix + "-" + session_id_mac(secret_.current, repository, user, prefix);
}

std::optional<oci::Algorithm> SessionIds::verify(const oci::RepositoryName& repository, std::string_view user,
                                                 std::string_view id) const {
  const auto last = id.rfind('-');
  if (last == std::string_view::npos) return std::nullopt;
  const std::string_view prefix = id.substr(0, last);
  const auto is_signed_with = [&](const std::string& secret) {
    return crypto::equal_in_constant_time(session_id_mac(secret, repository, user, prefix), id.substr(last + 1));
  };
  if (!secret_.verify(is_signed_with)) return std::nullopt;
  const auto middle = prefix.rfind('-');
  if (middle == std::string_view::npos) return std::nullopt;
  auto algorithm = oci::parse_algorithm(prefix.substr(middle + 1));
  if (!algorithm) return std::nullopt;
  return *algorithm;
}

std::optional<std::string> SessionIds::opened_by(const oci::RepositoryName& repository, std::string_view user,
                                                 std::string_view id) const {
  if (node_.empty() || !verify(repository, user, id)) return std::nullopt;
  const auto end = id.rfind('_');
  if (end == std::string_view::npos) return std::nullopt;
  return std::string(id.substr(0, end));
}

Result<void> UploadSessions::admit(const std::string& client) {
  Result<void> outcome;
  if (sessions_.size() >= options_.max_open) {
    outcome = too_many_open(options_.max_open);
  } else if (!session_quota_.take(client)) {
    ++refusals_.per_client;
    outcome = too_many_open_by_client(client, options_.max_open_per_client);
  }
  if (!outcome) ++refusals_.all;
  return outcome;
}

io::Task<Result<UploadSessions::Handle>> UploadSessions::begin(oci::RepositoryName repository, auth::Access who,
                                                               oci::Algorithm algorithm) {
  const std::string& user = who.identity().user;
  const std::string id = ids_.make(deps_.random, repository, user, algorithm, who.options.upload.token_fingerprint);
  auto session = std::make_shared<UploadSession>(*this, deps_, id, quota_key(user, who.client()));
  session->usage_.began_through_proxy = who.options.upload.through_proxy;
  session->usage_.repository = repository;
  session->usage_.acquired = true;
  session->usage_.last_used = deps_.catalog.newest_tick();
  {
    const MutexLock guard(mutex_);
    HANSA_CO_RETURN_IF_ERROR(admit(session->client_));
    sessions_.emplace(id, session);
  }
  auto staged = co_await deps_.plane.stage(id, repository, algorithm);
  if (!staged) {
    erase(id);
    co_return staged.error();
  }
  session->open(std::move(*staged));
  co_return Handle(*this, std::move(session));
}

io::Task<Result<UploadSessions::Handle>> UploadSessions::acquire(oci::RepositoryName repository, std::string user,
                                                                 std::string id) {
  const auto algorithm = ids_.verify(repository, user, id);
  if (!algorithm) co_return unknown_upload();
  std::shared_ptr<UploadSession> session;
  bool reopen = false;
  {
    const MutexLock guard(mutex_);
    if (const auto done = finished_by_id_.find(id); done != finished_by_id_.end()) {
      auto finished = std::make_shared<UploadSession>(*this, deps_, id, std::string());
      finished->stored_.digest = done->second;
      finished->state_ = UploadSession::State::finished;
      co_return Handle(*this, std::move(finished));
    }
    auto& entry = sessions_[id];
    reopen = entry == nullptr;
    if (reopen) {
      entry = std::make_shared<UploadSession>(*this, deps_, id, quota_key(user, {}));
      session_quota_.add(entry->client_);
    } else if (entry->usage_.acquired) {
      co_return make_error(ErrorCode::too_many, Subject::upload, "another request for this upload is in progress");
    }
    session = entry;
    session->usage_.repository = repository;
    session->usage_.acquired = true;
    session->usage_.last_used = deps_.catalog.newest_tick();
    orphans_.erase(id);
  }
  if (reopen) {
    // The id is valid but unknown to this process, so the session may date from before a restart.
    auto staged =
        co_await io::with_late_cancellation(io::max_unattended_work, deps_.plane.reopen_staged(id, *algorithm));
    if (!staged) {
      erase(id);
      if (staged.error().code == ErrorCode::not_found) co_return unknown_upload();
      co_return staged.error();
    }
    session->open(std::move(*staged));
  }
  co_return Handle(*this, std::move(session));
}

void UploadSessions::release(UploadSession& session) {
  const MutexLock guard(mutex_);
  session.usage_.acquired = false;
  if (!std::exchange(session.usage_.for_handover, false)) {
    session.usage_.last_used = deps_.catalog.newest_tick();
    session.usage_.idle_since = deps_.catalog.boot_time();
  }
  session.usage_.size_at_release = session.size();
  const auto entry = sessions_.find(session.id());
  if (entry != sessions_.end() && entry->second.get() == &session) {
    set_charge(session, session.is_staged() ? session.size() : 0);
  }
}

void UploadSessions::erase(const std::string& id) {
  const MutexLock guard(mutex_);
  erase_locked(id);
}

void UploadSessions::erase_locked(const std::string& id) {
  const auto entry = sessions_.find(id);
  if (entry == sessions_.end()) return;
  session_quota_.release(entry->second->client_);
  set_charge(*entry->second, 0);
  sessions_.erase(entry);
}

// ---- Quotas ---------------------------------------------------------------------------------------------------------

Result<void> UploadSessions::charge(UploadSession& session, std::uint64_t bytes) {
  const MutexLock guard(mutex_);
  std::uint64_t& charged = session.usage_.charged_bytes;
  const auto limit = max_upload_size(options_, session.client_);
  if (limit != 0 && (charged >= limit || bytes > limit - charged))
    return upload_too_large(limit, limit != options_.max_bytes);
  Result<void> outcome;
  if (options_.max_bytes != 0 && (total_bytes_ >= options_.max_bytes || bytes > options_.max_bytes - total_bytes_)) {
    outcome = too_many_bytes("all clients", options_.max_bytes, "uploadBytes");
  } else if (!byte_quota_.take(session.client_, bytes)) {
    ++refusals_.per_client;
    outcome = too_many_bytes("the " + session.client_, options_.max_bytes_per_client, "uploadBytesPerClient");
  }
  if (!outcome) {
    ++refusals_.all;
    return outcome;
  }
  charged += bytes;
  total_bytes_ += bytes;
  return outcome;
}

UploadGrowth UploadSessions::growth_of(const UploadSession& session, const oci::RepositoryName& repository,
                                       std::uint64_t size) const {
  UploadGrowth growth{.repository = repository, .size = size};
  const MutexLock guard(mutex_);
  for (const auto& [id, other] : sessions_) {
    const UploadSession::Usage& usage = other->usage_;
    if (other.get() == &session || !usage.repository) continue;
    const std::uint64_t bytes = usage.charged_bytes;
    if (*usage.repository == repository) growth.others_in_repository += bytes;
    if (auth::namespace_of(*usage.repository) == auth::namespace_of(repository)) growth.others_in_namespace += bytes;
  }
  return growth;
}

UploadBytes UploadSessions::bytes() const {
  const MutexLock guard(mutex_);
  UploadBytes out{.total = total_bytes_, .by_repository = {}};
  for (const auto& [id, session] : sessions_) {
    const UploadSession::Usage& usage = session->usage_;
    if (usage.repository && usage.charged_bytes > 0) out.by_repository[usage.repository->text()] += usage.charged_bytes;
  }
  return out;
}

void UploadSessions::refund(UploadSession& session) {
  const MutexLock guard(mutex_);
  set_charge(session, 0);
}

void UploadSessions::set_charge(UploadSession& session, std::uint64_t bytes) {
  std::uint64_t& charged = session.usage_.charged_bytes;
  byte_quota_.release(session.client_, charged);
  byte_quota_.add(session.client_, bytes);
  total_bytes_ = total_bytes_ - charged + bytes;
  charged = bytes;
}

void UploadSessions::log_if_over_limit(const Error& error) {
  if (error.code != ErrorCode::too_many) return;
  std::optional<std::uint64_t> count;
  {
    const MutexLock guard(mutex_);
    count = refusal_log_limiter_.count(deps_.catalog.boot_time());
  }
  if (count) deps_.log.warn("rejected uploads that exceed a limit", {{"error", error.message}, {"count", *count}});
}

std::size_t UploadSessions::open_count() const {
  const MutexLock guard(mutex_);
  return sessions_.size();
}

UploadRefusals UploadSessions::refusals() const {
  const MutexLock guard(mutex_);
  return refusals_;
}

// ---- Takeover -------------------------------------------------------------------------------------------------------

std::optional<UploadSessions::Summary> UploadSessions::find(const std::string& id) const {
  const MutexLock guard(mutex_);
  if (finished_by_id_.contains(id)) return Summary{};
  const auto entry = sessions_.find(id);
  if (entry == sessions_.end()) return std::nullopt;
  return Summary{.term = entry->second->term_, .received = entry->second->usage_.size_at_release};
}

std::optional<UploadSessions::Handle> UploadSessions::try_acquire(const std::string& id) {
  const MutexLock guard(mutex_);
  const auto entry = sessions_.find(id);
  if (entry == sessions_.end() || entry->second->usage_.acquired || !entry->second->is_staged()) return std::nullopt;
  entry->second->usage_.acquired = true;
  entry->second->usage_.for_handover = true;
  return std::optional<Handle>(std::in_place, *this, entry->second);
}

std::vector<std::string> UploadSessions::unfinished() const {
  std::vector<std::string> ids;
  const MutexLock guard(mutex_);
  for (const auto& [id, session] : sessions_) {
    if (session->usage_.acquired || session->is_staged()) ids.push_back(id);
  }
  return ids;
}

Result<void> UploadSessions::adopt(std::string id, std::string client, std::shared_ptr<blob::StagedBlob> staged,
                                   std::uint64_t term, UploadSession::State state) {
  const MutexLock guard(mutex_);
  if (sessions_.size() >= options_.max_open) return too_many_open(options_.max_open);
  auto& session = sessions_[id];
  if (session) return make_error(ErrorCode::conflict, Subject::upload, "this upload is already open on this node");
  session = std::make_shared<UploadSession>(*this, deps_, std::move(id), std::move(client));
  session_quota_.add(session->client_);
  session->open(std::make_shared<StagedFile>(std::move(staged), deps_.relaying->buffers));
  session->usage_.size_at_release = session->size();
  set_charge(*session, session->size());
  session->term_ = term;
  session->state_ = state;
  session->usage_.idle_since = deps_.catalog.boot_time();
  session->usage_.last_used = deps_.catalog.newest_tick();
  return {};
}

void UploadSessions::start_term(UploadSession& session, std::uint64_t term, bool offset_unconfirmed) {
  const MutexLock guard(mutex_);
  session.term_ = term;
  if (offset_unconfirmed && session.is_staged()) session.state_ = UploadSession::State::offset_unconfirmed;
}

io::Task<Result<void>> UploadSessions::yield_to(io::NodeId other, std::string id, std::uint64_t term) {
  std::shared_ptr<UploadSession> session;
  {
    const MutexLock guard(mutex_);
    const auto entry = sessions_.find(id);
    if (entry == sessions_.end()) co_return {};
    session = entry->second;
    // If two nodes took over in the same term, the one with the greater id wins.
    if (std::pair(session->term_, std::string_view(options_.node)) > std::pair(term, std::string_view(other.value()))) {
      co_return make_error(ErrorCode::conflict, Subject::upload, "another node has taken over this upload");
    }
    if (session->usage_.acquired) {
      co_return make_error(ErrorCode::unavailable, Subject::upload, "another request for this upload is in progress");
    }
    session->usage_.acquired = true;
  }
  co_return co_await session->discard();
}

// ---- Completion and expiry ------------------------------------------------------------------------------------------

void UploadSessions::remember_finished(UploadSession& session) {
  const MutexLock guard(mutex_);
  erase_locked(session.id());
  finished_.push_back({.id = session.id(), .tick = deps_.catalog.newest_tick()});
  finished_by_id_.emplace(session.id(), session.digest());
  if (finished_.size() > options_.max_remembered) forget_finished(0);
}

// A session is remembered until the end of the tick after the one in which it finished. If `now` is 0, the oldest
// session is forgotten regardless of its age.
void UploadSessions::forget_finished(blob::TickNumber now) {
  constexpr blob::TickNumber remembered_ticks = 2;
  while (!finished_.empty() && (now == 0 || finished_.front().tick + remembered_ticks <= now)) {
    finished_by_id_.erase(finished_.front().id);
    finished_.pop_front();
    if (now == 0) return;
  }
}

io::Task<Result<void>> UploadSessions::persist() {
  std::vector<Handle> empty;
  {
    const MutexLock guard(mutex_);
    for (const auto& [id, session] : sessions_) {
      if (session->usage_.acquired || !session->is_staged() || session->size() > 0) continue;
      session->usage_.acquired = true;
      empty.emplace_back(*this, session);
    }
  }
  for (const Handle& session : empty) HANSA_CO_RETURN_IF_ERROR(co_await session->staged_->persist());
  co_return {};
}

io::Task<Result<void>> UploadSessions::discard_all() {
  std::vector<std::shared_ptr<UploadSession>> idle;
  {
    const MutexLock guard(mutex_);
    for (const auto& [id, session] : sessions_) {
      if (!std::exchange(session->usage_.acquired, true)) idle.push_back(session);
    }
  }
  co_return co_await discard_sessions(idle);
}

io::Task<Result<std::size_t>> UploadSessions::discard_idle(io::Duration limit, std::vector<std::string> files,
                                                           std::string name_space) {
  std::vector<std::shared_ptr<UploadSession>> idle;
  {
    const MutexLock guard(mutex_);
    const io::BootTime now = deps_.catalog.boot_time();
    for (const auto& [id, session] : sessions_) {
      const UploadSession::Usage& usage = session->usage_;
      if (!name_space.empty() && (!usage.repository || auth::namespace_of(*usage.repository) != name_space)) continue;
      if (!usage.acquired && usage.charged_bytes > 0 && now - usage.idle_since >= limit) idle.push_back(session);
    }
    for (const std::string& id : files) {
      if (sessions_.contains(id) || (options_.in_use && options_.in_use(id))) continue;
      // The placeholder prevents requests from reopening the file while it is being deleted.
      idle.push_back(std::make_shared<UploadSession>(*this, deps_, id, std::string()));
      sessions_.emplace(id, idle.back());
    }
    for (const auto& session : idle) session->usage_.acquired = true;
  }
  HANSA_CO_RETURN_IF_ERROR(co_await discard_sessions(idle));
  co_return idle.size();
}

io::Task<void> UploadSessions::await_none_open(io::Duration limit) {
  for (io::Duration waited{}; waited < limit && open_count() > 0; waited += session_poll_interval) {
    if (!co_await io::sleep_for(session_poll_interval)) co_return;
  }
}

bool UploadSessions::may_await_buffered_body(const UploadSession& session) const {
  const UploadSession::Usage& usage = session.usage_;
  const bool crowded = sessions_.size() > options_.max_open / 4 ||
                       session_quota_.usage(session.client_) > options_.max_open_per_client / 4;
  return usage.began_through_proxy && usage.size_at_release == 0 && !crowded &&
         deps_.catalog.boot_time() - usage.idle_since < max_buffered_body_wait;
}

io::Task<Result<std::size_t>> UploadSessions::expire() {
  const blob::TickNumber now = deps_.catalog.newest_tick();
  HANSA_CO_TRY(const auto staged, co_await deps_.plane.list_staged());
  std::vector<std::shared_ptr<UploadSession>> expired;
  std::vector<oci::RepositoryName> receiving_at_proxy;
  {
    const MutexLock guard(mutex_);
    forget_finished(now);
    for (const auto& [id, session] : sessions_) {
      if (mutant(Mutant::abandoned_upload_kept)) continue;
      if (session->usage_.acquired) continue;
      if (may_await_buffered_body(*session)) {
        receiving_at_proxy.push_back(*session->usage_.repository);
        continue;
      }
      if (session->usage_.last_used + options_.idle_ticks > now) continue;
      session->usage_.acquired = true;
      expired.push_back(session);
    }
    std::map<std::string, blob::TickNumber> remaining;
    for (const auto& id : staged) {
      if (sessions_.contains(id) || (options_.in_use && options_.in_use(id))) continue;
      const auto orphan = orphans_.find(id);
      const blob::TickNumber first_seen = orphan == orphans_.end() ? now : orphan->second;
      if (first_seen + options_.idle_ticks > now) {
        remaining.emplace(id, first_seen);
      } else {
        // An acquired placeholder prevents requests from reopening the file while it is being deleted.
        auto session = std::make_shared<UploadSession>(*this, deps_, id, std::string());
        session->usage_.acquired = true;
        sessions_.emplace(id, session);
        expired.push_back(std::move(session));
      }
    }
    orphans_ = std::move(remaining);
  }
  // Bytes may be arriving at the proxy, so the earlier parts of those pushes must not age (ADR 103).
  for (const oci::RepositoryName& repository : receiving_at_proxy) deps_.pushes.note_arrival(repository);
  HANSA_CO_RETURN_IF_ERROR(co_await discard_sessions(expired));
  co_return expired.size();
}

}  // namespace hansa::registry
