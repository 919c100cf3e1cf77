// Retention's part of a cycle: tags that a policy does not keep, and what a dry run tells.
#include <algorithm>

#include "io/wait.h"
#include "maintenance/maintenance.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t tags_per_commit = catalog::max_sweep_records / 2;
constexpr std::size_t max_told = 1000;  // lines for one repository and cycle

std::string phrase(const catalog::SweepItem& item, const oci::RepositoryName& name) {
  switch (item.kind) {
    case catalog::SweepKind::manifest: return "untagged manifest " + name.text() + "@" + item.digest.text();
    case catalog::SweepKind::link: return "unused blob " + name.text() + "@" + item.digest.text();
    default: return {};  // remains of what went before
  }
}

}  // namespace

catalog::SweepRules Maintenance::rules_for(const oci::RepositoryName& name) const {
  const auto age = [](io::Duration grace) {
    // Two more: the tick under way counts nothing, and one may have begun meanwhile (H6). Of a longer grace time, or
    // where ticks had another length, the time that they took decides.
    return catalog::SweepAge{.ticks = catalog::ticks_per_grace + 2,
                             .measured_ms = std::chrono::duration_cast<std::chrono::milliseconds>(grace).count()};
  };
  catalog::SweepRules rules;
  rules.age = age(options_.grace);
  rules.manifest_age = age(options_.untagged_grace);
  if (const RetentionPolicy* policy = options_.retention.policy_of(name)) {
    rules.manifests = policy->delete_untagged;
    rules.referrers = policy->delete_referrers ? catalog::SweepReferrers::all : catalog::SweepReferrers::none;
  }
  return rules;
}

Result<catalog::SweepRules> Maintenance::Judgement::rules_in(catalog::Snapshot& view) const {
  catalog::SweepRules out = rules;
  if (at == 0) return out;
  HANSA_TRY(const std::uint64_t ticks, view.age(at));
  HANSA_TRY(const std::int64_t now_ms, view.measured_now());
  for (catalog::SweepAge* age : {&out.age, &out.manifest_age}) {
    age->ticks += ticks;
    age->measured_ms += now_ms - measured_ms;
  }
  return out;
}

Result<bool> Maintenance::Judgement::keeps(catalog::Snapshot& view, const oci::RepositoryName& name,
                                      const catalog::SweepItem& item) const {
  if (item.kind == catalog::SweepKind::manifest) return kept.contains(item.digest);
  if (item.kind != catalog::SweepKind::tombstone || at == 0) return false;
  HANSA_TRY(const auto listed, view.references(name, item.digest));
  for (const oci::Digest& part : listed ? *listed : std::vector<oci::Digest>()) {
    HANSA_TRY(const auto there, view.manifest(name, part));
    if (!there) continue;
    HANSA_TRY(const bool held, view.manifest_held(name, part));
    if (!held) return true;
  }
  return false;
}

io::Task<Result<Maintenance::Judgement>> Maintenance::judge(oci::RepositoryName name) {
  Judgement out{.rules = rules_for(name), .kept = {}};
  const RetentionPolicy* policy = options_.retention.policy_of(name);
  if (policy == nullptr || !policy->keep_untagged || !policy->delete_untagged) co_return out;
  auto look = [this, &name, policy, &out]() -> Result<std::set<oci::Digest>> {
    HANSA_TRY(auto view, ports_.catalog.snapshot());
    out.at = view.revision();
    HANSA_TRY(out.measured_ms, view.measured_now());
    return kept_untagged(ports_.catalog, name, *policy->keep_untagged, out.rules.manifest_age);
  };
  auto kept = co_await io::blocking(io::Pool::metadata, std::move(look));
  if (kept) {
    out.kept = *std::move(kept);
  } else if (kept.error().code == ErrorCode::too_many || kept.error().code == ErrorCode::unavailable) {
    ports_.log.warn("no untagged manifest is removed", {{"error", kept.error().message}});
    out.rules.manifests = false;
  } else {
    co_return kept.error();
  }
  co_return out;
}

io::Task<Result<std::vector<Expiring>>> Maintenance::expiring_of(oci::RepositoryName name) {
  const RetentionPolicy* policy = options_.retention.policy_of(name);
  if (policy == nullptr || (policy->keep_tags.empty() && !policy->delete_referrers)) {
    co_return std::vector<Expiring>();
  }
  auto look = [this, &name, policy] { return expiring_tags(ports_.catalog, name, *policy, options_.grace); };
  auto expiring = co_await io::blocking(io::Pool::metadata, std::move(look));
  if (expiring || expiring.error().code != ErrorCode::too_many) co_return expiring;
  ports_.log.warn("retention removes no tag", {{"error", expiring.error().message}});
  co_return std::vector<Expiring>();
}

io::Task<Result<void>> Maintenance::expire_repository(oci::RepositoryName name) {
  std::size_t told = 0;
  while (true) {
    HANSA_CO_TRY(auto expiring, co_await expiring_of(name));
    if (expiring.empty()) co_return Result<void>{};
    const std::size_t round = tags_of_round(expiring.size());
    const bool more = expiring.size() > round;
    if (more) expiring.resize(round);
    for (const Expiring& one : expiring) {
      if (++told > max_told) break;
      ports_.log.info("retention removes a tag", {{"repository", name.text()},
                                                  {"tag", one.tag.tag.text()},
                                                  {"digest", one.digest.text()},
                                                  {"reason", one.reason}});
    }
    HANSA_CO_TRY(const std::size_t removed, co_await expire_tags(name, std::move(expiring)));
    // Without progress another node has the task, or a busy repository won every race: the next cycle goes on.
    if (!more || removed == 0) co_return Result<void>{};
  }
}

io::Task<Result<std::size_t>> Maintenance::expire_tags(oci::RepositoryName name, std::vector<Expiring> expiring) {
  std::size_t removed = 0;
  for (std::size_t at = 0; at < expiring.size(); at += tags_per_commit) {
    HANSA_CO_TRY(const auto leader, co_await collector_.hold());
    if (!leader) break;
    std::vector<catalog::ExpiringTag> chunk;
    for (std::size_t i = at; i < std::min(at + tags_per_commit, expiring.size()); ++i) {
      chunk.push_back(std::move(expiring[i].tag));
    }
    catalog::Planner plan = [&name, &chunk, &leader](const catalog::Planning& planning) {
      return plan_expire(planning, name, chunk, leader);
    };
    HANSA_CO_TRY(const std::size_t count, co_await remove_records(std::move(plan)));
    removed += count;
    expired_tags_ += count;
  }
  co_return removed;
}

// ---- dry run ----------------------------------------------------------------------------------------------------

io::Task<Result<void>> Maintenance::dry_run(std::function<void(const std::string&)> tell) {
  const Turn turn(collecting_);
  if (!turn.mine()) co_return collection_busy();
  co_return co_await each_repository(
      [this, &tell](oci::RepositoryName name) { return tell_repository(std::move(name), tell); });
}

io::Task<Result<void>> Maintenance::tell_repository(oci::RepositoryName name,
                                               const std::function<void(const std::string&)>& tell) {
  std::size_t told = 0;
  const auto say = [&told, &tell, &name](const std::string& what, const std::string& why) {
    if (what.empty()) return;
    if (++told < max_told) tell("would remove " + what + " (" + why + ")");
    if (told == max_told) tell("would remove more of repository " + name.text());
  };
  HANSA_CO_TRY(const auto expiring, co_await expiring_of(name));
  for (const Expiring& one : expiring) {
    say("tag " + name.text() + ":" + one.tag.tag.text() + " of " + one.digest.text(), one.reason);
  }
  HANSA_CO_TRY(const auto judgement, co_await judge(name));
  std::optional<catalog::SweepCursor> cursor = catalog::SweepCursor{};
  while (cursor && told < max_told) {
    HANSA_CO_TRY(const auto items, co_await next_removals(name, judgement, cursor));
    for (const catalog::SweepItem& item : items) say(phrase(item, name), "nothing holds it");
  }
  co_return Result<void>{};
}

}  // namespace hansa::maintenance
