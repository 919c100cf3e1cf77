#include "extensions/sites/site.h"

#include <utility>

#include "base/io/every.h"
#include "extensions/sites/membership.h"
#include "extensions/sites/state/terms.h"

namespace hansa::sites {
namespace {

constexpr io::Duration supervision_interval = std::chrono::milliseconds(500);
constexpr io::Duration pause_after_failure = std::chrono::seconds(2);
constexpr io::Duration max_promotion_wait = std::chrono::seconds(5);

Result<Pairing> authenticated(catalog::Snapshot& view, const Json& request) {
  HANSA_TRY(auto pairing, read_pairing(view));
  if (pairing && pairing->accepts(json_string(request, "site"), json_string(request, "password")))
    return *std::move(pairing);
  return make_error(ErrorCode::denied, Subject::request,
                    "the credential of the site is not accepted, because one of the two was emptied, restored or "
                    "unpaired; promote another if that was the primary, and pair it again with `hansa sites invite`");
}

// The role is from the same snapshot as the entries, so no value counts as a primary's that is not.
Result<Json> read_page(catalog::Snapshot& view, const std::vector<std::string>& keys) {
  HANSA_TRY(const auto pairing, read_pairing(view));
  if (!pairing) return not_paired();
  EntryPage page{pairing->group.term.id, pairing->is_primary() && pairing->group.rivals.empty(), {}};
  std::size_t bytes = 0;
  for (const std::string& key : keys) {
    page.more = page.entries.size() == max_page_entries || bytes >= max_page_bytes;
    if (page.more) break;
    HANSA_TRY(const auto entry, catalog::find_record<Entry>(view, std::string(entry_prefix) + key));
    if (entry) bytes += format_json(page.entries.emplace_back(entry_json(*entry))).size();
  }
  return json_of(page);
}

// Returns the keys that the asking site lacks, and the query with which it finds those that this site lacks. That query
// covers all buckets unless this site has so many more entries that the list is already too long.
Json hashes_for(const EntryIndex& index, const Query& query) {
  const std::vector<std::string> keys = index.answer(query, max_listed_records + 1);
  Query reverse;
  if (keys.size() <= max_listed_records) reverse.buckets = query.buckets;
  for (const std::size_t bucket : reverse.buckets) {
    for (const std::uint64_t hash : index.hashes_in(reverse.aspect, bucket)) reverse.known.push_back(hash);
  }
  return {{"keys", keys}, {"query", json_of(reverse)}};
}

Error refused_promotion(const std::string& reason) {
  return make_error(
      ErrorCode::wrong_state, Subject::request,
      reason + "; with --force, the access of this site replaces that of all others, and only their revocations stay");
}

}  // namespace

void Site::start(io::TaskScope& tasks) {
  tasks.spawn("await a pairing", run(tasks));
}

io::Task<Result<void>> Site::await_pairing() {
  jobs::FeedConsumer feed(ports_.store, [](std::string_view key) { return key == group_key; });
  HANSA_CO_RETURN_IF_ERROR(feed.start(std::nullopt));
  while (true) {
    feed.acknowledge(feed.peek(1));
    HANSA_CO_TRY(const bool is_paired, ports_.catalog.read(catalog::has_record, group_key));
    may_be_paired_ = is_paired;
    if (is_paired) co_return {};
    HANSA_CO_RETURN_IF_ERROR(co_await feed.wait(std::chrono::hours(1)));
  }
}

io::Task<void> Site::run(io::TaskScope& tasks) {
  const auto failure = [this](std::string_view message) {
    return io::OnFailure{ports_.log, LogLevel::warn, message, pause_after_failure};
  };
  const io::Period period = io::now_and_after(supervision_interval);
  tasks.spawn("index access",
              io::every(period, [this] { return index_.follow(); }, failure("failed to read the records of access")));
  while (!co_await await_pairing()) {  // A registry that was never paired has no periodic work.
    if (!co_await io::sleep_for(pause_after_failure)) co_return;
  }
  tasks.spawn("supervise sites", io::every(period, [this, &tasks] { supervise(tasks); }));
  tasks.spawn("revoke unfounded grants", io::every(
                                             period, [this] { return draw_consequences(); },
                                             failure("failed to revoke the grants of a revoked credential")));
  tasks.spawn("record the copy",
              io::every(period, [this] { return record_copy(); }, failure("failed to complete the copy of access")));
}

void Site::supervise(io::TaskScope& tasks) {
  const auto pairing = ports_.catalog.read(read_pairing);
  for (const Member& peer : pairing && *pairing ? (*pairing)->peers() : std::vector<Member>()) {
    if (links_.try_emplace(peer.name, ports_, index_, peer.name).second)
      tasks.spawn("follow a site", run_link(peer.name));
  }
  const MutexLock lock(mutex_);
  if (pairing) health_ = health_of(*pairing);
  if (!pairing && health_.epoch != 0) health_.problems = {pairing.error().message};
}

io::Task<void> Site::run_link(std::string site) {
  co_await links_.at(site).run();
  links_.erase(site);
}

io::Task<Result<void>> Site::draw_consequences() {
  std::set<std::string> failed;
  Result<void> outcome;
  is_drawing_ = true;
  while (!index_.unchecked().empty()) {
    // After a failure each key has its own commit, so that one cannot hold back the others.
    const std::size_t count = drawing_error_.empty() ? entries_per_commit : 1;
    std::vector<std::string> keys;
    for (auto& rest = index_.unchecked(); !rest.empty() && keys.size() < count;)
      keys.push_back(rest.extract(rest.begin()).value());
    const auto changed = co_await run_step(ports_.catalog, revoke_unfounded, keys);
    if (changed && *changed) static_cast<void>(co_await index_.catch_up());   // Otherwise the next call continues.
    if (changed || changed.error().code == ErrorCode::wrong_state) continue;  // The site is no longer paired.
    failed.insert(keys.begin(), keys.end());
    outcome = changed.error();
  }
  index_.unchecked().merge(failed);
  is_drawing_ = false;
  drawing_error_ = outcome ? "" : "failed to revoke the grants of a revoked credential: " + outcome.error().message;
  co_return outcome;
}

io::Task<Result<void>> Site::record_copy() {
  if (links_.empty()) co_return {};
  HANSA_CO_TRY(const auto pairing, ports_.catalog.read(read_pairing));
  const auto copied = pairing ? copied_at(*pairing) : std::nullopt;
  if (!copied) co_return {};
  const std::int64_t copied_ms = io::unix_ms(ports_.clock.wall() - (ports_.clock.boot() - *copied));
  if (!pairing->has_copy()) {
    HANSA_CO_RETURN_IF_ERROR(co_await run_step_on_all(ports_.catalog, rewrite_record));
  } else if (copied_ms - pairing->self.copied_ms < io::milliseconds_in(copy_time_precision)) {
    co_return {};
  }
  co_return co_await change_pairing(ports_.catalog, [&](Pairing& now) -> Result<void> {
    if (now.self.secret != pairing->self.secret) return {};
    now.self.copied_ms = copied_ms;
    now.self.replaces = false;
    return {};
  });
}

const Link* Site::link_to(const std::string& site) const {
  const auto found = links_.find(site);
  return found == links_.end() ? nullptr : &found->second;
}

std::optional<io::BootTime> Site::copied_at(const Pairing& pairing) const {
  const Link* const link = link_to(pairing.group.term.primary);
  return link != nullptr ? link->copied_at(pairing) : std::nullopt;
}

bool Site::is_settled(const Pairing& pairing) {
  return pairing.has_copy() && !pairing.is_restored() && pairing.group.rivals.empty() && !is_drawing_ &&
         index_.unchecked().empty();
}

SiteState Site::state_for(const Pairing& pairing, const Json& request) {
  SiteState state;
  if (json_string(request, "group") != fingerprint_of(pairing.group)) state.group = pairing.group;
  if (json_number(request, "total") != index_.total()) {
    state.sums = {index_.sums(Aspect::revocations), index_.sums(Aspect::everything)};
    state.revoked = index_.recently_revoked();
  }
  state.files = ports_.files();
  state.restored = pairing.is_restored();
  state.settled = is_settled(pairing);
  if (const Link* const link = link_to(json_string(request, "site"))) state.problem = link->problem();
  return state;
}

io::Task<Result<Json>> Site::answer(const Json& request) {
  const std::string verb = json_string(request, "verb");
  if (verb == "probe") co_return answer_probe(ports_, request);
  if (verb == "join") co_return co_await admit_site(ports_, request, next_unknown_join_);
  HANSA_CO_RETURN_IF_ERROR(ports_.catalog.read(authenticated, request));  // A stranger causes no barrier.
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
  HANSA_CO_RETURN_IF_ERROR(co_await index_.catch_up());
  HANSA_CO_TRY(const Pairing pairing, ports_.catalog.read(authenticated, request));
  if (verb == "state") co_return json_of(state_for(pairing, request));
  std::vector<std::string> keys = json_strings(request, "keys");
  if (keys.empty()) {
    HANSA_CO_TRY(const Query query, parse_query(json_member(request, "query")));
    if (verb == "hashes") co_return hashes_for(index_, query);
    keys = index_.answer(query, max_page_entries + 1);
  }
  if (verb != "entries") co_return make_error(ErrorCode::invalid, Subject::request, "this version knows no such verb");
  auto read = [&keys](catalog::Snapshot& view) { return read_page(view, keys); };
  co_return co_await ports_.catalog.read_view(io::Pool::metadata, std::move(read));
}

// While the primary answers, a promotion waits for its last changes.
io::Task<Result<void>> Site::check_promotion(Pairing pairing) {
  if (!pairing.group.rivals.empty()) co_return refused_promotion("two sites were promoted");
  if (pairing.self.rolled_back) co_return refused_promotion(not_the_primary(pairing).message);
  if (!pairing.has_copy()) co_return refused_promotion("this site has no complete copy yet; run `hansa sites wait`");
  if (pairing.find(pairing.group.term.primary) == nullptr) co_return {};
  Link primary(ports_, index_, pairing.group.term.primary);
  const io::BootTime began = ports_.clock.boot();
  while (copied_at(pairing) < began) {
    HANSA_CO_RETURN_IF_ERROR(co_await index_.catch_up());  // It must not use up the time of the primary.
    const auto state = co_await io::with_deadline(max_promotion_wait, primary.ask_state());
    if (state ? state->restored || !state->sums : primary.seems_lost()) break;
    if (!state) {
      co_return refused_promotion("the primary does not seem lost, but asking for its last changes failed: " +
                                  state.error().message + "; try again");
    }
    if (ports_.clock.boot() - began > max_promotion_wait)
      co_return refused_promotion("the primary has changes that this site lacks; run `hansa sites wait`");
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(supervision_interval));
  }
  co_return {};
}

io::Task<Result<void>> Site::promote(bool force) {
  HANSA_CO_TRY(const auto before, co_await ports_.catalog.read_current(io::Pool::metadata, read_pairing));
  if (!before) co_return not_paired();
  if (!before->has_credential()) co_return not_the_primary(*before);
  if (!force) HANSA_CO_RETURN_IF_ERROR(co_await check_promotion(*before));
  const std::string nonce = ports_.random.hex(term_nonce_bytes);
  const auto raise = [&](Pairing& now) -> Result<void> {
    if (!force && (now.group.term != before->group.term || !now.group.rivals.empty()))
      return refused_promotion("another site was promoted meanwhile; see `hansa sites status`");
    if (!force && now.is_primary()) return {};
    now = promoted(std::move(now), nonce);
    now.self.copied_ms = io::unix_ms(ports_.clock.wall());
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports_.catalog, raise));
  // The identities of those who have logged in only here are now the primary's.
  HANSA_CO_RETURN_IF_ERROR(co_await run_step_on_all(ports_.catalog, adopt_record));
  co_return {};
}

}  // namespace hansa::sites
