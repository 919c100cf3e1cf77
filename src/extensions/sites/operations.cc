#include "extensions/sites/operations.h"

#include <fmt/core.h>

#include <utility>

#include "base/io/wait.h"
#include "base/size_text.h"
#include "base/strings.h"
#include "extensions/sites/comparison.h"

namespace hansa::sites {
namespace {

constexpr io::Duration wait_interval = std::chrono::milliseconds(250);
// A planned switch pauses the primary's writes only after the standby has caught up within short_catch_up, or after
// max_catch_up_attempts. This keeps the pause short.
constexpr io::Duration short_catch_up = std::chrono::seconds(3);
constexpr int max_catch_up_attempts = 5;

io::Task<Result<Pairing>> current_pairing(Site& site) {
  return site.ports().catalog.read(catalog::Freshness::current, io::Pool::metadata, require_pairing);
}

// Calls `awaited` until it returns empty text. Any other text says what is still missing.
io::Task<Result<void>> poll_until(const Ports& ports, io::Duration timeout, api::Progress& progress,
                                  std::function<io::Task<Result<std::string>>()> awaited) {
  for (const io::BootTime began = ports.clock.boot();;) {
    HANSA_CO_TRY(const std::string missing, co_await awaited());
    if (missing.empty()) co_return {};
    if (ports.clock.boot() - began >= timeout) co_return refusal("gave up waiting: " + missing);
    progress.update(json_of(answers::SiteProgress{.text = missing}));
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(wait_interval));
  }
}

// `primary` is the state of the primary at the start of the wait.
std::string missing_at(const SiteState& standby, const SiteState& primary) {
  if (!standby.loss.empty()) return standby.loss;
  const Progress& progress = standby.progress;
  if (standby.role == Role::standby && progress.error.empty() && progress.copied.term == primary.term.id &&
      progress.copied.revision >= primary.revision) {
    return {};
  }
  return fmt::format("{} has {} to copy{}{}", standby.group.site,
                     format_count(progress.pending, "known change", "known changes"),
                     standby.problem.empty() ? "" : "; ", standby.problem);
}

io::Task<Result<void>> catch_up(Site& site, io::Duration timeout, api::Progress& progress) {
  HANSA_CO_RETURN_IF_ERROR(co_await current_pairing(site));
  SiteState goal;
  co_return co_await poll_until(site.ports(), timeout, progress, [&]() -> io::Task<Result<std::string>> {
    HANSA_CO_TRY(const SiteState own, site.state());
    if (own.role == Role::fenced) co_return refusal(own.problem);
    if (own.group.members.size() < 2) co_return refusal(own.group.site + " has no standby; see `hansa sites invite`");
    const bool is_primary = own.role == Role::primary;
    if (goal.term.id != own.term.id) {
      Result<SiteState> primary = own;
      if (!is_primary) primary = co_await site.ask(own.term.primary);
      if (!primary) co_return fmt::format("failed to reach {}: {}", own.term.primary, primary.error().message);
      if (primary->role != Role::primary) co_return own.term.primary + " is not the primary: " + primary->problem;
      goal = *std::move(primary);
    }
    if (!is_primary) co_return missing_at(own, goal);
    for (const Member& member : own.group.members) {
      if (member.name == own.group.site) continue;
      const auto standby = co_await site.ask(member.name);
      if (!standby) co_return fmt::format("failed to reach {}: {}", member.name, standby.error().message);
      if (std::string missing = missing_at(*standby, goal); !missing.empty()) co_return missing;
    }
    co_return std::string(site.state().value_or(SiteState()).role == Role::primary ? "" : "the role has changed");
  });
}

io::Task<Result<void>> take_over(Site& site, const Link& primary, const Json& request, api::Progress& progress) {
  HANSA_CO_RETURN_IF_ERROR(co_await primary.call("pause", request));
  const auto last_changes = [&]() -> io::Task<Result<std::string>> {
    HANSA_CO_TRY(const SiteState own, site.state());
    if (own.progress.copied.switch_id == json_string(request, "id")) co_return std::string();
    co_return fmt::format("this site still has to copy {} from {}",
                          format_count(own.progress.pending, "change", "changes"), primary.site.name);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await poll_until(site.ports(), max_switch_pause, progress, last_changes));
  HANSA_CO_TRY(SiteState former, co_await primary.ask<SiteState>("hand_over", request));
  co_return co_await site.receive(std::move(former));
}

}  // namespace

io::Task<Result<answers::SiteStatus>> await_copies(Site& site, io::Duration timeout, api::Progress& progress) {
  HANSA_CO_RETURN_IF_ERROR(co_await catch_up(site, timeout, progress));
  co_return co_await site.status();
}

io::Task<Result<answers::SiteComparison>> compare_sites(Site& site, api::Progress& progress) {
  HANSA_CO_RETURN_IF_ERROR(co_await site.status());  // Another site may have been promoted.
  HANSA_CO_TRY(const Pairing own, co_await current_pairing(site));
  HANSA_CO_TRY(auto links, site.links().all());
  if (own.primary() != nullptr) std::erase_if(links, [&](const Link& one) { return one.site != *own.primary(); });
  const bool lists_unsent = own.self.role == Role::fenced && own.primary() != nullptr;
  std::uint64_t count = 0;
  const auto report = [&](const Difference& difference) {
    ++count;
    progress.add(json_of(difference));
  };
  const auto compare = [&](const Link& link) -> io::Task<Result<void>> {
    HANSA_CO_TRY(const SiteState other, co_await site.ask(link.site.name));
    for (const std::string& key : differing_settings(site.ports().settings(), other.settings))
      report({link.site.name, setting_label + key, "the configurations differ"});
    if (!other.loss.empty()) report({link.site.name, "lost blobs", other.loss});
    const std::string term = lists_unsent ? own.self.term.id : "";
    co_return co_await compare_with(own, {link, term}, &progress, report);
  };
  HANSA_CO_TRY(const SiteState state, site.state());
  if (!state.loss.empty()) report({own.name(), "lost blobs", state.loss});
  std::vector<std::string> errors;
  if (links.empty()) errors.emplace_back("no other site is paired");
  for (const Link& link : links) {
    if (const Result<void> compared = co_await compare(link); !compared)
      errors.push_back(fmt::format("failed to compare with {}: {}", link.site.name, compared.error().message));
  }
  co_return answers::SiteComparison{.equal = count == 0 && errors.empty(), .count = count, .errors = errors};
}

io::Task<Result<answers::SiteStatus>> switch_roles(Site& site, DifferentSettings settings, api::Progress& progress) {
  const Ports& ports = site.ports();
  // The exchange of states completes an earlier switch whose last answer was lost.
  HANSA_CO_RETURN_IF_ERROR(co_await site.status());
  HANSA_CO_TRY(const Pairing own, co_await current_pairing(site));
  if (own.self.role == Role::fenced) co_return refusal(refusal_of_changes(own).message);
  if (own.self.role == Role::primary) {
    HANSA_CO_RETURN_IF_ERROR(co_await answer_switch(ports, own.self.switch_to, "resume", own.self.switch_id));
    ports.catalog.mode().set_confirmed(true);  // The operator says that no other site was promoted.
    co_return co_await site.status();
  }
  const std::string& name = own.self.term.primary;
  const auto state = co_await site.ask(name);
  if (!state || state->role != Role::primary) {
    co_return refusal(
        fmt::format("{} cannot hand over its role ({}); if it is lost, `hansa sites promote --force` "
                    "goes on without its last pushes and revocations",
                    name, state ? state->problem : state.error().message));
  }
  HANSA_CO_RETURN_IF_ERROR(check_settings(differing_settings(ports.settings(), state->settings), settings));
  for (int attempt = 0; attempt < max_catch_up_attempts; ++attempt) {
    const io::BootTime began = ports.clock.boot();
    HANSA_CO_RETURN_IF_ERROR(co_await catch_up(site, max_catch_up_time, progress));
    if (ports.clock.boot() - began < short_catch_up) break;
  }
  HANSA_CO_TRY(const Link primary, site.links().to(name));
  const Json request = {{"id", ports.random.hex(random_id_bytes)}};
  const Result<void> taken = co_await take_over(site, primary, request, progress);
  if (taken) co_return co_await site.status();
  const auto resumed = co_await io::uncancelled(primary.call("resume", request));
  co_return refusal(fmt::format("the switch failed: {}; {}", taken.error().message,
                                resumed
                                    ? name + " stays the primary"
                                    : "run `hansa sites promote` here to repeat it, or at " + name + " to cancel it"));
}

io::Task<Result<void>> answer_switch(const Ports& ports, std::string standby, std::string verb, std::string id) {
  co_return co_await change_pairing(ports.catalog, [&](Pairing& own) -> Result<void> {
    Self& self = own.self;
    if (self.role != Role::primary) return refusal(own.name() + " is not the primary");
    const bool is_current = !id.empty() && self.switch_id == id && self.switch_to == standby;
    if (verb == "pause") {
      self.switch_to = standby;
      self.switch_id = id;
    } else if (verb == "hand_over") {
      if (!is_current) return refusal("the switch was cancelled, or another one has begun");
      hand_over(own, ports.now_ms());
    } else if (is_current) {
      self.switch_to = self.switch_id = "";
    }
    return {};
  });
}

io::Task<Result<answers::SiteStatus>> promote_by_force(Site& site, api::Progress& progress) {
  const Ports& ports = site.ports();
  progress.update(json_of(answers::SiteProgress{.text = "asking the other sites for the epoch"}));
  HANSA_CO_TRY(const answers::SiteStatus before, co_await site.status());
  HANSA_CO_RETURN_IF_ERROR(co_await current_pairing(site));
  const std::string id = ports.random.hex(random_id_bytes);
  const std::string secret = ports.random.hex(site_secret_bytes);
  const auto promote = [&](Pairing& own) {
    own = site.fence().applied_to(own);  // The new epoch must also exceed one that is not stored yet.
    // The other sites accept no credential of a restored or unpaired site, so they have to join again.
    if (own.self.secret.empty() || !own.self.unpaired_by.empty()) {
      own.self.secret = secret;
      std::erase_if(own.group.members, [&](const Member& member) { return member.name != own.name(); });
      for (Member& member : own.group.members) member.public_key = public_key_of(secret);
    }
    force_promotion(own, id, ports.now_ms());
    return Result<void>();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports.catalog, promote));
  site.fence().end_if_stored();
  HANSA_CO_TRY(answers::SiteStatus status, co_await site.status());
  const auto& age = before.copy_age_seconds;
  std::string warning = fmt::format(
      "{}; later pushes and revocations of another primary are missing here, so repeat the revocations now",
      !age || before.role == "primary" ? "this site had no complete copy of another site"
                                       : "the copy was up to " + format_count(*age, "second", "seconds") + " old");
  HANSA_CO_TRY(const SiteState state, site.state());
  if (!state.cache_problem.empty()) warning += ". Also, " + state.cache_problem;
  status.warning = std::move(warning);
  co_return status;
}

io::Task<Result<void>> allow_caches(const Ports& ports) {
  return change_pairing(ports.catalog, [](Pairing& own) -> Result<void> {
    if (own.group.id.empty()) return {};
    if (!own.self.takes_writes()) return refusal_of_changes(own);
    if (std::exchange(own.group.may_lack_names, false)) ++own.group.version;
    return {};
  });
}

io::Task<Result<answers::SiteStatus>> rejoin_sites(Site& site, std::string exported, api::Progress& progress) {
  HANSA_CO_TRY(const Pairing before, co_await current_pairing(site));
  if (before.self.role != Role::fenced) co_return refusal("this site is not fenced; see `hansa sites status`");
  if (before.primary() == nullptr || !before.self.unpaired_by.empty())
    co_return refusal(refusal_of_changes(before).message);
  HANSA_CO_TRY(Link primary, site.links().to(before.self.term.primary));
  HANSA_CO_TRY(const UnsentImages unsent, co_await find_unsent_images(before, std::move(primary), &progress));
  const auto adopt = [&](Pairing& own) -> Result<void> {
    if (own.self.operation != before.self.operation || fingerprint_of(unsent) != exported)
      return refusal("the export does not match what the primary lacks now; rejoin again with a new directory");
    adopt_timeline(own);
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(site.ports().catalog, adopt));
  co_return co_await site.status();
}

}  // namespace hansa::sites
