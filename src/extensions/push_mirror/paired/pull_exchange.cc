#include "extensions/push_mirror/paired/pull_exchange.h"

#include <algorithm>
#include <utility>

#include "base/io/every.h"
#include "base/io/http_retry.h"
#include "base/mutant.h"
#include "catalog/query/pulls.h"

namespace hansa::push_mirror {
namespace {

constexpr std::string_view statistics_prefix = "stats/";  // Each change of a repository's pulls writes its record.
constexpr io::Duration pulls_answer_timeout = std::chrono::seconds(45);

Result<PullsAnswer> read_pulled_repositories(catalog::Snapshot& view, const PullsQuestion& question) {
  PullsAnswer answer{.revision = view.revision()};
  bool has_changes = question.since == 0;
  HANSA_RETURN_IF_ERROR(catalog::for_each_value(view, catalog::keys::folded(""), [&](const meta::KeyValue& fold) {
    has_changes = has_changes || fold.mod > question.since;
    return Result<void>();
  }));
  if (!has_changes) return answer;
  HANSA_TRY(const auto rows, view.range(statistics_prefix, question.last, pull_records_per_answer));
  for (const meta::KeyValue& row : rows) {
    const auto name = oci::RepositoryName::parse(row.key.substr(statistics_prefix.size()));
    if (name && row.mod > question.since) answer.repositories.push_back(*name);
  }
  if (rows.size() == pull_records_per_answer) answer.next = rows.back().key;
  return answer;
}

Result<PullsAnswer> read_last_pulls(catalog::Snapshot& view, const PullsQuestion& question) {
  catalog::PullCounts pulls;
  // These come first, because a fold between two answers moves them to the pages.
  if (question.last.empty()) {
    HANSA_TRY(pulls, catalog::pulls_outside_pages(view, *question.repository));
  }
  HANSA_TRY(const auto rows,
            view.range(catalog::pull_pages_of(*question.repository), question.last, pull_records_per_answer));
  for (const meta::KeyValue& row : rows) {
    if (row.mod <= question.since) continue;
    HANSA_TRY(const auto page, catalog::decode<catalog::PullPageRecord>(row.value));
    catalog::merge_pulls(pulls, page.entries);
  }
  PullsAnswer answer{.revision = view.revision()};
  HANSA_TRY(const std::int64_t now_ms, view.measured_now());
  for (const auto& [id, pull] : pulls) answer.pulls[id] = {pull.last_ms, now_ms - pull.measured_ms};
  if (rows.size() == pull_records_per_answer) answer.next = rows.back().key;
  HANSA_TRY(const auto pairing, sites::read_pairing(view));
  if (!pairing) return answer;
  for (const sites::Member& member : pairing->group.members) answer.sites.push_back(member.name);
  return answer;
}

// A site can ask only the sites that it knows. It misses one that has just joined, or has joined a rival primary.
Result<void> require_known_sites(const sites::Group& asked, const PullsAnswer& answer) {
  for (const std::string& name : answer.sites) {
    if (asked.find(name) != nullptr) continue;
    return make_error(ErrorCode::unavailable,
                      "it is paired with " + name + ", which this site does not know yet; see `hansa sites status`");
  }
  return {};
}

}  // namespace

io::Task<Result<PullsAnswer>> PullExchange::answer(PullsQuestion question) {
  if (question.max_age_ms &&
      !counters_.has_committed(ports_.clock.monotonic() + -std::chrono::milliseconds(*question.max_age_ms))) {
    HANSA_CO_TRY(const bool committed, co_await counters_.await_first_pulls());
    if (!committed) co_return make_error(ErrorCode::unavailable, "this site cannot record its latest pulls");
  }
  const auto read = [&question](catalog::Snapshot& view) {
    return question.repository ? read_last_pulls(view, question) : read_pulled_repositories(view, question);
  };
  co_return co_await ports_.catalog.read_current(io::Pool::query, read);
}

Result<std::unique_ptr<PullExchange::Site>> PullExchange::connect(const sites::Pairing& pairing,
                                                                  const sites::Member& peer) const {
  upstream::Settings connection{.section = "the site " + peer.name, .urls = {peer.url}};
  connection.max_retries = 0;
  connection.response_header_timeout = pulls_answer_timeout;
  use_site_credential(pairing, peer, connection);
  return connect_(connection);
}

io::Task<Result<void>> PullExchange::copy_pulls(Site& site, PullsQuestion question, const sites::Group* asked) {
  constexpr std::int64_t max_ms = std::int64_t{1} << 50;  // No sum of such times overflows.
  do {
    HANSA_CO_TRY(const auto answer, co_await ask_site<PullsAnswer>(site, pulls_path, json_of(question)));
    if (asked != nullptr) HANSA_CO_RETURN_IF_ERROR(require_known_sites(*asked, answer));
    catalog::PullCounts pulls;
    for (const auto& [id, times] : answer.pulls) {
      const auto [wall_ms, age_ms] = times;
      pulls[id] = {0, std::clamp<std::int64_t>(wall_ms, 1, max_ms), std::clamp<std::int64_t>(age_ms, 0, max_ms)};
    }
    const auto planner = [&](const catalog::Planning& planning) {
      return catalog::plan_merge_last_pulls(planning, *question.repository, pulls);
    };
    for (bool changed = !pulls.empty(); changed;) {
      HANSA_CO_TRY(const auto done, co_await ports_.catalog.submit(planner, catalog::Weight::heavy));
      changed = done.changed;
      if (changed) HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
    }
    question.last = answer.next;
    question.max_age_ms.reset();
  } while (!question.last.empty());
  co_return {};
}

io::Task<Result<void>> PullExchange::fetch(oci::RepositoryName repository, io::BootTime since) {
  {
    const MutexLock lock(mutex_);
    if (last_failure_ && last_failure_->first > since) co_return last_failure_->second;
  }
  HANSA_CO_TRY(const auto pairing, pairing_in(ports_.catalog));
  if (!pairing) co_return {};
  for (const sites::Member& peer : pairing->peers()) {
    const auto age_ms = std::clamp<std::int64_t>(io::milliseconds_in(ports_.clock.boot() - since), 0, UINT32_MAX);
    HANSA_CO_TRY(const auto site, connect(*pairing, peer));
    const auto copied = co_await copy_pulls(
        *site, {.repository = repository, .max_age_ms = static_cast<std::uint32_t>(age_ms)}, &pairing->group);
    if (copied || mutant(Mutant::site_pulls_assumed_known)) continue;
    const Error error = Error(copied.error()).with_context("the pulls of the site " + peer.name + " are unknown");
    const MutexLock lock(mutex_);
    if (io::is_transient(error.code)) last_failure_.emplace(ports_.clock.boot(), error);
    co_return error;
  }
  co_return {};
}

io::Task<Result<void>> PullExchange::copy_changes(Site& site, Position& position) {
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (position.revision == 0 || now - position.began > full_pull_exchange_interval) position = {0, now};
  PullsQuestion question{.since = position.revision};
  catalog::Revision reached = UINT64_MAX;
  do {
    HANSA_CO_TRY(const auto answer, co_await ask_site<PullsAnswer>(site, pulls_path, json_of(question)));
    reached = std::min(reached, answer.revision);
    for (const oci::RepositoryName& repository : answer.repositories) {
      HANSA_CO_TRY(const auto here, ports_.catalog.read(&catalog::Snapshot::repository, repository));
      if (here)
        HANSA_CO_RETURN_IF_ERROR(co_await copy_pulls(site, {.repository = repository, .since = question.since}));
    }
    question.last = answer.next;
  } while (!question.last.empty());
  position.revision = reached;
  co_return {};
}

io::Task<void> PullExchange::follow() {
  jobs::TaskLeader leader(ports_.store, ports_.catalog, "site-pulls");
  std::map<std::string, Position> positions;  // By the site's key, which changes when it joins again.
  const auto round = [&]() -> io::Task<Result<void>> {
    HANSA_CO_TRY(const auto pairing, pairing_in(ports_.catalog));
    if (!pairing || !pairing->has_credential()) {
      leader.release();
      co_return {};
    }
    HANSA_CO_TRY(const auto leadership, co_await leader.hold());
    if (!leadership) co_return {};
    Result<void> outcome;
    for (const sites::Member& peer : pairing->peers()) {
      HANSA_CO_TRY(const auto site, connect(*pairing, peer));
      if (auto copied = co_await copy_changes(*site, positions[peer.public_key]); !copied) outcome = std::move(copied);
    }
    co_return outcome;
  };
  co_await io::every(maintenance::fold_interval, round,
                     {ports_.log, LogLevel::info, "failed to fetch the pulls of a paired site"});
}

}  // namespace hansa::push_mirror
