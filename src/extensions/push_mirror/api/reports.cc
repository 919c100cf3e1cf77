#include "extensions/push_mirror/api/reports.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/io/wait.h"
#include "base/oci/attachment.h"
#include "catalog/jobs/parallel.h"
#include "extensions/push_mirror/state/commits.h"
#include "extensions/push_mirror/transfer/loss_finder.h"
#include "extensions/push_mirror/transfer/outcomes.h"
#include "extensions/push_mirror/transfer/worker.h"

namespace hansa::push_mirror {
namespace {

constexpr std::size_t parallel_comparisons = 16;
constexpr io::Duration max_confirmation_wait = std::chrono::seconds(10);
constexpr io::Duration confirmation_timeout = std::chrono::seconds(45);

std::string explain_problem(const Item& item, const std::string& mirror) {
  const ItemRecord& record = item.record;
  if (!record.conflict || !record.in_doubt || record.conflicting_value) return record.error;
  return "the target lacks it, and the lost primary may have deleted it; if so, delete it here too, and otherwise send "
         "it with `hansa push-mirrors resolve " +
         mirror + " --keep source` and --image or --all";
}

Result<std::vector<answers::PushMirrorItem>> describe_problems(catalog::Snapshot& view, const PushMirror& mirror,
                                                               bool holds_deletes, std::string_view name_space) {
  std::vector<answers::PushMirrorItem> problems;
  for (const State state : {State::conflict, State::failed, State::held, State::skipped}) {
    if (state == State::held && !holds_deletes) continue;
    const auto has_state = [&](const ItemId& id, const Backlog::Entry& entry) {
      return entry.state == state && is_within(name_space, id.repository);
    };
    for (const ItemId& id : mirror.backlog.find(has_state, max_reported_problems - problems.size())) {
      HANSA_TRY(const Item item, ItemReader(view, mirror.rule).read(id));
      if (item.state != state) continue;
      problems.push_back({.image = id.text(),
                          .source = item.value(),
                          .target = state == State::conflict ? item.record.conflicting_value : item.record.last_synced,
                          .state = std::string(to_string(state)),
                          .error = explain_problem(item, mirror.rule.settings.name)});
    }
  }
  return problems;
}

answers::PushMirrorOmitted describe_omitted(std::map<Omission, std::uint64_t> counts) {
  return {.cached = counts[Omission::cached], .filtered = counts[Omission::filtered]};
}

// `checks_done` is that of the last check whose results the backlog is known to have. The view may be further ahead.
Result<answers::PushMirror> describe_mirror(catalog::Snapshot& view, const PushMirror& mirror,
                                            std::uint64_t checks_done, std::string_view name_space) {
  const RuleSettings& settings = mirror.rule.settings;
  const Summary summary = *mirror.backlog.summary(name_space);
  HANSA_TRY(const auto stored, read_rule_record(view, settings.name));
  HANSA_TRY(const catalog::Revision task, view.mod_of(catalog::keys::task(task_of(settings.name))));
  HANSA_TRY(const catalog::Mode mode, mirror.rule.ports.catalog.mode().in(view));
  // Each member is confirmed by itself, so another one may be working.
  const bool works_elsewhere = task != 0 && mode.role == catalog::SiteRole::unconfirmed;
  const std::string paused = works_elsewhere ? "" : pause_reason(mode);
  const RuleRecord& record = stored.record;
  HANSA_TRY(auto problems, describe_problems(view, mirror, record.holds_deletes, name_space));
  const std::uint64_t held = record.holds_deletes ? summary.of(State::held) : 0;
  return answers::PushMirror{
      .name = settings.name,
      .url = settings.connection.urls.front(),
      .node = task != 0 ? record.node : "",
      .paused = paused,
      .error = paused.empty() ? record.error : "",
      .replicated = summary.of(State::replicated),
      .pending = summary.of(State::pending) + summary.of(State::deleting) + summary.of(State::held) - held,
      .failed = summary.of(State::failed),
      .conflicts = summary.of(State::conflict),
      .held_deletes = held,
      .skipped = summary.of(State::skipped),
      .omitted = describe_omitted(summary.omitted),
      .lag_seconds = summary.lag_seconds,
      .checked_at = record.checked_ms / 1000,
      .checking = record.checks_requested > checks_done,
      .problems = std::move(problems)};
}

struct ImageArrival {
  State state = State::ignored;  // Of the item that is furthest from having arrived.
  std::vector<Item> items = {};  // The image and its attachments.
};

Result<ImageArrival> read_image_arrival(ItemReader& reader, const ItemId& id, const ItemValue& expected) {
  HANSA_TRY(const Item image, reader.read(id));
  if (!image.local || image.state == State::ignored || (expected && image.value() != expected)) return ImageArrival{};
  ImageArrival arrival{image.state, {image}};
  HANSA_TRY(const auto attachments, reader.attachments_of(id.repository, image.local->digest));
  for (const ItemId& attachment : attachments) {
    HANSA_TRY(Item item, reader.read(attachment));
    arrival.state = std::max(arrival.state, item.state);
    if (item.state == State::replicated) arrival.items.push_back(std::move(item));
  }
  return arrival;
}

// A manifest has arrived if any of the tags above it has.
Result<ImageArrival> read_arrival(catalog::Snapshot& view, const Rule& rule, const ItemId& id,
                                  const ItemValue& expected) {
  ItemReader reader(view, rule);
  if (id.tag() != nullptr) return read_image_arrival(reader, id, expected);
  HANSA_TRY(const auto tags, reader.tags_above(id.repository, std::get<oci::Digest>(id.reference)));
  ImageArrival best;
  for (const oci::Tag& tag : tags) {
    HANSA_TRY(ImageArrival one, read_image_arrival(reader, {id.repository, tag}, std::nullopt));
    if (one.state != State::ignored && (best.state == State::ignored || one.state < best.state)) best = std::move(one);
    if (best.state == State::replicated) break;
  }
  return best;
}

// Returns true if the target still has the items in full. It makes the others pending, for the node that does the work.
io::Task<Result<bool>> confirm_arrival(PushMirror& mirror, const std::vector<Item>& items) {
  HANSA_CO_TRY(const auto permit, co_await mirror.confirmations.take(max_confirmation_wait));
  LossFinder losses(mirror.rule);
  std::vector<ItemId> incomplete;
  const auto confirm = [&](std::size_t i) -> io::Task<Result<void>> {
    HANSA_CO_TRY(const ItemValue at_target, co_await value_at_target(mirror.rule, items[i]));
    ItemValue lost = items[i].value();
    if (at_target == lost) {
      HANSA_CO_TRY(lost, co_await losses.find_lost_part(items[i]));
    }
    if (lost) incomplete.push_back(items[i].id);
    co_return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await jobs::run_parallel(items.size(), parallel_comparisons, confirm));
  if (incomplete.empty()) co_return true;
  HANSA_CO_RETURN_IF_ERROR(co_await edit_items(mirror.rule, incomplete, complete_again));
  co_return false;
}

// Returns why an item that has the same digest at both sites is not equal, or empty text.
io::Task<Result<std::string>> find_incompleteness(const Item& item, LossFinder& losses) {
  HANSA_CO_TRY(const ItemValue lost, co_await losses.find_lost_part(item));
  if (lost) co_return "the target lacks its part " + lost->text();
  co_return std::string();
}

// A busy node does not ask, and so does not take the target for away.
io::Task<bool> answers_ping(PushMirror& mirror) {
  const auto permit = co_await mirror.confirmations.take(max_confirmation_wait);
  if (!permit) co_return true;
  co_return (co_await io::with_deadline(max_confirmation_wait, mirror.rule.target->ping())).has_value();
}

io::Task<Result<std::set<ItemId>>> items_at_either_site(const Rule& rule, const oci::RepositoryName& repository) {
  const auto destination = rule.destination(repository);
  if (!destination) co_return std::set<ItemId>();
  HANSA_CO_TRY(std::set<ItemId> ids, co_await list_items(rule, repository));
  const auto tags = co_await rule.target->reads().list_tags(upstream::remote::stored_in(*destination));
  if (!tags && tags.error().code != ErrorCode::not_found) co_return tags.error();
  for (const oci::Tag& tag : tags.value_or(std::vector<oci::Tag>())) ids.insert({repository, tag});
  co_return ids;
}

}  // namespace

io::Task<Result<answers::PushMirrorList>> report_status(const Mirrors& mirrors, std::string name_space) {
  std::vector<answers::PushMirror> all;
  for (const auto& mirror : mirrors.all()) {
    HANSA_CO_TRY(const auto before, read_rule_record(mirror->rule));
    HANSA_CO_RETURN_IF_ERROR(co_await mirror->backlog.catch_up());
    HANSA_CO_TRY(auto one, co_await io::blocking(io::Pool::query, [&] {
                   return mirror->rule.ports.catalog.read(describe_mirror, *mirror, before.record.checks_done,
                                                          name_space);
                 }));
    if (!name_space.empty()) {
      one.url = one.node = "";
      if (!one.error.empty()) one.error = "ask an administrator";
    }
    all.push_back(std::move(one));
  }
  co_return answers::PushMirrorList{.mirrors = std::move(all)};
}

io::Task<Result<answers::ArrivalList>> report_arrival(const Mirrors& mirrors, ItemId image, ItemValue expected) {
  std::vector<answers::Arrival> all;
  const Mirrors::List list = mirrors.all();
  if (!list.empty()) HANSA_CO_RETURN_IF_ERROR(co_await list.front()->rule.ports.catalog.barrier());
  for (const auto& mirror : list) {
    const auto read = [&](catalog::Snapshot& view) { return read_arrival(view, mirror->rule, image, expected); };
    HANSA_CO_TRY(const ImageArrival arrival,
                 co_await mirror->rule.ports.catalog.read(catalog::Freshness::local, io::Pool::query, read));
    if (arrival.state == State::ignored) continue;
    std::string_view state = to_string(arrival.state);
    HANSA_CO_TRY(const auto stored, read_rule_record(mirror->rule));
    bool is_away = !stored.record.error.empty();
    if (arrival.state == State::replicated) {
      const auto confirmed = co_await io::with_deadline(confirmation_timeout, confirm_arrival(*mirror, arrival.items));
      if (!confirmed || !*confirmed) state = confirmed ? to_string(State::pending) : "unconfirmed";
      if (confirmed) {
        is_away = false;
      } else if (!is_away) {
        is_away = !co_await answers_ping(*mirror);
      }
    }
    all.push_back({.name = mirror->rule.settings.name, .state = std::string(state)});
    if (is_away) all.back().away = true;
  }
  co_return answers::ArrivalList{.mirrors = std::move(all)};
}

io::Task<Result<answers::PushMirrorComparison>> report_repositories(const Rule& rule) {
  HANSA_CO_RETURN_IF_ERROR(co_await rule.ports.catalog.barrier());
  HANSA_CO_TRY(std::set<oci::RepositoryName> names, co_await list_repositories(rule));
  const auto listed = co_await rule.target->reads().list_repositories({});
  if (!listed && listed.error().code == ErrorCode::cancelled) co_return listed.error();
  for (const oci::RepositoryName& at_target : listed.value_or(std::vector<oci::RepositoryName>())) {
    if (const auto name = rule.content.upstream_name(at_target)) names.insert(*name);
  }
  std::vector<std::string> texts;
  for (const oci::RepositoryName& name : names) texts.push_back(name.text());
  co_return answers::PushMirrorComparison{.repositories = std::move(texts),
                                          .catalog_error = listed ? "" : listed.error().message};
}

io::Task<Result<answers::PushMirrorComparison>> report_differences(const Rule& rule, oci::RepositoryName repository,
                                                                   std::string after) {
  HANSA_CO_TRY(std::set<ItemId> ids, co_await items_at_either_site(rule, repository));
  const std::size_t page_size = std::max(items_per_comparison, ids.size() / pages_per_comparison);
  if (!after.empty()) {
    HANSA_CO_TRY(auto reference, oci::parse_reference(after));
    ids.erase(ids.begin(), ids.upper_bound({repository, std::move(reference)}));
  }
  std::uint64_t equal = 0;
  std::map<Omission, std::uint64_t> omitted;
  LossFinder losses(rule);
  std::map<ItemId, answers::PushMirrorItem> differences;
  const auto compare = [&](const Item& item) -> io::Task<Result<void>> {
    if (item.omitted) ++omitted[*item.omitted];
    if (!item.selected) co_return {};
    auto found = co_await value_at_target(rule, item);
    if (!found && upstream::remote::is_blocked(found.error())) {
      differences[item.id] = {.image = item.id.text(), .source = item.value(), .target = {}};
      differences[item.id].error = "the target blocks it: " + found.error().message;
      co_return {};
    }
    HANSA_CO_TRY(const ItemValue at_target, std::move(found));
    std::string lack;
    if (at_target && at_target == item.value()) {
      HANSA_CO_TRY(lack, co_await find_incompleteness(item, losses));
      if (lack.empty()) ++equal;
    }
    if (at_target == item.value() && lack.empty()) co_return {};
    differences[item.id] = {.image = item.id.text(), .source = item.value(), .target = at_target};
    if (!lack.empty()) differences[item.id].error = lack;
    co_return {};
  };
  const auto compare_all = [&](std::vector<Item> items) -> io::Task<Result<void>> {
    co_return co_await jobs::run_parallel(items.size(), parallel_comparisons,
                                          [&](std::size_t i) { return compare(items[i]); });
  };
  std::string next;
  const io::MonotonicTime end = rule.ports.clock.monotonic() + comparison_page_time;
  for (std::size_t done = 0; !ids.empty() && done < page_size;) {
    std::set<ItemId> batch;
    while (!ids.empty() && batch.size() < items_per_comparison) batch.insert(ids.extract(ids.begin()));
    HANSA_CO_RETURN_IF_ERROR(co_await read_items(rule, batch, compare_all));
    done += batch.size();
    next = ids.empty() ? "" : oci::to_string(batch.rbegin()->reference);
    if (rule.ports.clock.monotonic() >= end) break;
  }
  std::vector<answers::PushMirrorItem> list;
  for (auto& [id, difference] : differences) list.push_back(std::move(difference));
  co_return answers::PushMirrorComparison{
      .equal = equal, .omitted = describe_omitted(omitted), .differences = std::move(list), .next = next};
}

}  // namespace hansa::push_mirror
