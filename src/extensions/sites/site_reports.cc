// The methods of Site that report its state.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/strings.h"
#include "catalog/jobs/parallel.h"
#include "extensions/sites/site.h"
#include "extensions/sites/state/terms.h"

namespace hansa::sites {
namespace {

std::set<std::string> differing_files(const Files& own, const Files& other) {
  std::vector<std::pair<std::string, std::string>> unmatched;
  std::ranges::set_symmetric_difference(own, other, std::back_inserter(unmatched));
  std::set<std::string> names;
  for (const auto& [name, value] : unmatched) names.insert(name);
  return names;
}

const char* role_of(const std::optional<Pairing>& pairing) {
  if (!pairing) return "unpaired";
  if (pairing->is_restored()) return "restored";
  return pairing->is_primary() ? "primary" : "secondary";
}

Result<Json> read_marks(catalog::Snapshot& view) {
  Json lists = {{"truncated", false}};
  for (const auto& [name, prefix] : {std::pair("disabled", disabled_prefix), {"discarded", discarded_prefix}}) {
    HANSA_TRY(auto marks, view.range(prefix, "", max_listed_records + 1));
    if (marks.size() > max_listed_records) {
      marks.pop_back();
      lists["truncated"] = true;
    }
    lists[name] = Json::array();
    for (const meta::KeyValue& mark : marks) lists[name].push_back(label_of(mark.key.substr(prefix.size())));
  }
  return lists;
}

}  // namespace

Health Site::health() const {
  const MutexLock lock(mutex_);
  return health_;
}

std::string Site::problem_with(const std::string& site) const {
  const Link* const link = link_to(site);
  if (link != nullptr && !link->problem().empty()) return link->problem();
  if (link == nullptr || !link->last_contact()) return "it has not answered yet";
  if (link->last_state().restored)
    return "it was restored and sends no access; run `hansa sites promote` at a secondary";
  return link->last_state().problem.empty() ? "" : "it fails to follow this site: " + link->last_state().problem;
}

Health Site::health_of(const std::optional<Pairing>& pairing) const {
  if (!pairing) return {};
  Health now{.is_primary = pairing->is_primary(), .epoch = pairing->group.term.epoch};
  if (pairing->is_restored()) {
    now.problems.push_back(not_the_primary(*pairing).message);
  } else if (!pairing->has_copy()) {
    now.problems.emplace_back("the first copy of the primary's access is not complete");
  } else if (now.is_primary) {
    now.copy_age_seconds = 0;
  } else if (const auto copied = copied_at(*pairing)) {
    now.copy_age_seconds = (ports_.clock.boot() - *copied) / std::chrono::seconds(1);
  } else {
    now.copy_age_seconds = std::max<std::int64_t>(io::unix_ms(ports_.clock.wall()) - pairing->self.copied_ms, 0) / 1000;
  }
  const std::string& primary = pairing->group.term.primary;
  if (pairing->group.find(primary) == nullptr)
    now.problems.push_back("the primary " + primary + " is not paired with this site; promote another site");
  for (const Term& rival : pairing->group.rivals) {
    now.problems.push_back(
        fmt::format("both {} and {} were promoted, so only revocations are exchanged; run `hansa sites "
                    "promote --force` at the site whose access is to stay",
                    primary, rival.primary));
  }
  if (!drawing_error_.empty()) now.problems.push_back(drawing_error_);
  for (const Member& peer : pairing->peers()) {
    if (const std::string problem = problem_with(peer.name); !problem.empty())
      now.problems.push_back(peer.name + ": " + problem);
    const Link* const link = link_to(peer.name);
    if (link == nullptr || !link->last_contact()) continue;
    std::string names;
    for (const std::string& name : differing_files(ports_.files(), link->last_state().files))
      strings::append_item(names, ", ", name);
    if (!names.empty())
      now.problems.push_back(
          fmt::format("{}: its files differ in {}; deploy the same ones at all sites", peer.name, names));
  }
  return now;
}

Json Site::describe(const Pairing& pairing, const Member& member) const {
  const Link* const link = link_to(member.name);
  const auto contact = link != nullptr ? link->last_contact() : std::nullopt;
  const bool connected = contact && link->is_connected();
  return {
      {"name", member.name},
      {"url", member.url},
      {"role", member.name == pairing.group.term.primary ? "primary" : "secondary"},
      {"connected", connected},
      {"equal", connected && !link->last_state().sums && !link->last_state().group && link->last_state().settled},
      {"lastContactSeconds", contact ? Json((ports_.clock.boot() - *contact) / std::chrono::seconds(1)) : Json()},
      {"error", problem_with(member.name)},
      {"differingFiles", contact ? Json(differing_files(ports_.files(), link->last_state().files)) : Json::array()}};
}

io::Task<Result<Json>> Site::status() {
  HANSA_CO_TRY(Json report, co_await ports_.catalog.read_view(io::Pool::query, read_marks));
  HANSA_CO_TRY(const auto stored, ports_.catalog.read(read_pairing));
  const Pairing pairing = stored.value_or(Pairing());
  const Health now = health_of(stored);
  report.update({{"role", role_of(stored)},
                 {"name", pairing.name()},
                 {"primary", pairing.group.term.primary},
                 {"epoch", now.epoch},
                 {"conflict", !pairing.group.rivals.empty()},
                 {"healthy", now.problems.empty()},
                 {"problems", now.problems},
                 {"copyAgeSeconds", json_of(now.copy_age_seconds)},
                 {"records", index_.size()},
                 {"sites", Json::array()}});
  for (const Member& peer : pairing.peers()) report["sites"].push_back(describe(pairing, peer));
  co_return report;
}

io::Task<Json> Site::compare_with(std::string site) {
  Json report = {{"name", site},
                 {"equal", false},
                 {"error", ""},
                 {"differences", Json::array()},
                 {"differingFiles", Json::array()},
                 {"truncated", false}};
  Link link(ports_, index_, site);
  const std::uint64_t total = index_.total();
  const auto state = co_await link.ask_state();
  Result<std::set<std::string>> keys = std::set<std::string>();
  if (state && state->sums) keys = co_await link.differences(state->sums->back());
  if (!state || !keys) {
    report["error"] = (state ? keys.error() : state.error()).message;
    co_return report;
  }
  for (const std::string& key : *keys) {
    if (report["differences"].size() < max_listed_records) report["differences"].push_back(label_of(key));
  }
  report["truncated"] = keys->size() > max_listed_records;
  report["differingFiles"] = differing_files(ports_.files(), state->files);
  const auto pairing = ports_.catalog.read(read_pairing);
  if (state->group || !state->settled || !pairing || !*pairing || !is_settled(**pairing) || total != index_.total()) {
    report["error"] =
        "the two sites disagree on the pairing, or one has not applied all access; see `hansa sites status`";
  } else {
    report["equal"] = !state->sums;
  }
  co_return report;
}

io::Task<Result<Json>> Site::compare() {
  HANSA_CO_TRY(const auto pairing, co_await ports_.catalog.read_current(io::Pool::query, read_pairing));
  HANSA_CO_RETURN_IF_ERROR(co_await index_.catch_up());
  const std::vector<Member> peers = pairing.value_or(Pairing()).peers();
  std::vector<Json> reports(peers.size());
  jobs::Step ask = [&](std::size_t i) -> io::Task<Result<void>> {
    reports[i] = co_await compare_with(peers[i].name);
    co_return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await jobs::run_parallel(peers.size(), max_sites, std::move(ask)));
  const auto is_equal = [](const Json& one) { return json_flag(one, "equal") && one["differingFiles"].empty(); };
  co_return Json{{"equal", !reports.empty() && std::ranges::all_of(reports, is_equal)}, {"sites", reports}};
}

}  // namespace hansa::sites
