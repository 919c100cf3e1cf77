#include "extensions/sites/link.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "extensions/sites/state/terms.h"

namespace hansa::sites {
namespace {

// Returns false for an error that may concern only one record, or only the records that need more space.
bool stops_all_commits(const Error& error) {
  return error.code == ErrorCode::cancelled || error.code == ErrorCode::unavailable ||
         error.code == ErrorCode::timeout || error.code == ErrorCode::ambiguous;
}

}  // namespace

Result<Pairing> Link::pairing() const {
  HANSA_TRY(auto now, ports_.catalog.read(read_pairing));
  if (!now || now->find(site_) == nullptr) return make_error(ErrorCode::not_found, "it is no longer paired");
  if (!now->has_credential()) return make_error(ErrorCode::wrong_state, "this site has no credential for it");
  return *std::move(now);
}

io::Task<Result<Json>> Link::call(const char* verb, Json request) {
  HANSA_CO_TRY(const Pairing now, pairing());
  const Member& member = *now.find(site_);
  request.update({{"verb", verb}, {"site", now.name()}, {"password", now.password_for(member)}});
  co_return co_await post_to_site(ports_.http(), member, std::move(request));
}

io::Task<Result<SiteState>> Link::ask_state() {
  seems_lost_ = false;
  HANSA_CO_RETURN_IF_ERROR(co_await index_.catch_up());
  HANSA_CO_TRY(const Pairing before, pairing());
  Json request = {{"group", fingerprint_of(before.group)}, {"total", index_.total()}};
  const Result<Json> answer = co_await call("state", std::move(request));
  seems_lost_ = !answer && answer.error().code != ErrorCode::too_many;
  if (!answer) co_return answer.error();
  HANSA_CO_TRY(SiteState state, parse_message<SiteState>(*answer));
  if (!state.group) co_return state;
  state.group->site = site_;
  const auto learn = [&](Pairing& own) -> Result<void> {
    if (own.group.id != state.group->id || own.find(site_) == nullptr) return not_paired();
    const bool was_primary = own.is_primary();
    own = with_news(std::move(own), *state.group);
    if (was_primary && !own.is_primary()) own.self.copied_ms = io::unix_ms(ports_.clock.wall());
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports_.catalog, learn));
  HANSA_CO_TRY(const Pairing after, pairing());
  if (after.group.term != before.group.term)
    ports_.log.warn("learnt of a new primary site", {{"peer", after.group.term.primary}});
  co_return state;
}

io::Task<void> Link::run() {
  do {
    has_progressed_ = false;
    const Result<void> done = co_await run_round();
    if (!done && (done.error().code == ErrorCode::cancelled || done.error().code == ErrorCode::not_found)) co_return;
    if (!done && error_.empty())
      ports_.log.warn("failed to exchange access with a site", {{"peer", site_}, {"error", done.error().message}});
    error_ = done ? "" : done.error().message;
  } while (co_await io::sleep_for(has_progressed_ ? io::Duration(std::chrono::milliseconds(1)) : poll_interval));
}

io::Task<Result<void>> Link::run_round() {
  const io::BootTime asked = ports_.clock.boot();
  HANSA_CO_TRY(state_, co_await ask_state());
  contact_ = asked;
  if (auto urgent = index_.differing(state_.revoked); !urgent.empty()) {
    Pass unreported;  // The passes below meet the same entries if they fail.
    Json request = {{"keys", std::move(urgent)}};
    HANSA_CO_RETURN_IF_ERROR(co_await fetch(std::move(request), unreported));
  }
  HANSA_CO_TRY(const Pairing now, pairing());
  HANSA_CO_RETURN_IF_ERROR(co_await advance(Aspect::revocations, now, asked));
  co_return co_await advance(Aspect::everything, now, asked);
}

io::Task<Result<void>> Link::advance(Aspect aspect, const Pairing& now, io::BootTime asked) {
  const Term& term = now.group.term;
  const bool agree = now.group.rivals.empty() && (!state_.group || state_.group->term == term);
  const bool follows = agree && term.primary == site_ && !state_.restored;
  // A primary takes no values, but must see them to notice those that it lacks.
  const Aspect widest = follows || (agree && now.is_primary()) ? Aspect::everything : Aspect::revocations;
  Pass& pass = passes_[std::to_underlying(aspect)];
  if (aspect > widest) {
    pass = {};
    co_return {};
  }
  if (pass.position == Position() || pass.context != context_of(now) || !state_.sums)
    pass = {.began = asked, .context = context_of(now), .last_error = pass.last_error};
  if (state_.sums) {
    const Sums& other = (*state_.sums)[std::to_underlying(aspect)];
    if (const Query query = index_.query_for(aspect, other, pass.position); !query.buckets.empty()) {
      Json request = {{"query", json_of(query)}};
      HANSA_CO_TRY(const std::string last, co_await fetch(std::move(request), pass));
      pass.position = last.empty() ? Position(query.buckets.back() + 1, "") : position_of(last);
      if (!index_.query_for(aspect, other, pass.position).buckets.empty()) co_return {};
    }
  }
  pass.position = {};
  pass.last_error = pass.error;
  if (aspect != widest || !pass.error.empty()) co_return {};
  current_ = pass.began;
  if (!follows) co_return {};
  copied_ = pass.began;
  copied_context_ = pass.context;
  co_return {};
}

io::Task<Result<std::string>> Link::fetch(Json request, Pass& pass) {
  HANSA_CO_TRY(const Pairing now, pairing());
  HANSA_CO_TRY(const Json answer, co_await call("entries", std::move(request)));
  HANSA_CO_TRY(const EntryPage page, parse_message<EntryPage>(answer));
  const Sender sender{now.find(site_)->public_key, page.term, page.is_primary};
  if (now.group.term.primary == site_ && (!page.is_primary || page.term != now.group.term.id))
    pass.error = "it does not act as the primary";
  std::vector<Entry> entries;
  for (const Json& sent : page.entries) {
    HANSA_CO_TRY(entries.emplace_back(), parse_entry(sent));
  }
  if (entries.empty()) co_return std::string();
  const io::BootTime began = ports_.clock.boot();
  std::size_t done = 0;
  do {
    const auto batch = std::span(entries).subspan(done, std::min(entries_per_commit, entries.size() - done));
    const Result<void> merged = co_await merge(sender, batch);
    if (!merged && stops_all_commits(merged.error())) co_return merged.error();
    if (!merged) HANSA_CO_RETURN_IF_ERROR(co_await merge_each(sender, batch, pass));
    done += batch.size();
  } while (done < entries.size() && ports_.clock.boot() - began < max_page_time);
  HANSA_CO_RETURN_IF_ERROR(co_await index_.catch_up());
  co_return page.more || done < entries.size() ? entries[done - 1].key : std::string();
}

io::Task<Result<void>> Link::merge(Sender sender, std::span<const Entry> entries) {
  catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_merge(planning, sender, entries); };
  HANSA_CO_TRY(const auto submitted, co_await ports_.catalog.submit(std::move(planner), catalog::Weight::heavy));
  has_progressed_ = has_progressed_ || submitted.changed;
  co_return {};
}

// A value that cannot be stored, as in a full store, holds back neither its own revocations nor any other entry.
io::Task<Result<void>> Link::merge_each(const Sender& sender, std::span<const Entry> entries, Pass& pass) {
  for (const Entry& entry : entries) {
    const Result<void> merged = co_await merge(sender, {&entry, 1});
    if (merged) continue;
    pass.last_error = pass.error =
        fmt::format("failed to store the {}: {}", label_of(entry.key), merged.error().message);
    const Result<void> revoked = co_await merge({sender.public_key, sender.term, false}, {&entry, 1});
    if (!revoked && stops_all_commits(revoked.error())) co_return revoked;
  }
  co_return {};
}

io::Task<Result<std::set<std::string>>> Link::differences(Sums other) {
  std::set<std::string> keys;
  for (Position position; keys.size() <= max_listed_records;) {
    Query query = index_.query_for(Aspect::everything, other, position);
    if (query.buckets.empty()) break;
    Json request = {{"query", json_of(query)}};
    HANSA_CO_TRY(const Json answer, co_await call("hashes", std::move(request)));
    HANSA_CO_TRY(const Query reverse, parse_query(json_member(answer, "query")));
    for (const std::string& key : json_strings(answer, "keys")) keys.insert(key);
    for (const std::string& key : index_.answer(reverse, max_listed_records + 1)) keys.insert(key);
    position = {query.buckets.back() + 1, ""};
  }
  co_return keys;
}

std::string Link::problem() const {
  if (!error_.empty()) return error_;
  for (const Pass& pass : passes_) {
    if (!pass.last_error.empty()) return pass.last_error;
  }
  const io::Duration age = ports_.clock.boot() - current_.value_or(began_);
  if (age <= max_healthy_age) return {};
  return fmt::format("the changes of the last {} seconds have not all arrived", age / std::chrono::seconds(1));
}

}  // namespace hansa::sites
