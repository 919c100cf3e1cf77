#include "extensions/migrate/adoption/adoption.h"

#include <fmt/core.h>

#include <chrono>
#include <optional>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "base/size_text.h"
#include "catalog/jobs/task_leader.h"
#include "catalog/plan/plan_adoption.h"
#include "extensions/migrate/adoption/leftovers.h"
#include "extensions/migrate/adoption/store_adoption.h"
#include "extensions/migrate/adoption/zot_key.h"

namespace hansa::adoption {
namespace {

using catalog::AdoptionState;
using catalog::TaskLeadership;

constexpr std::string_view task_name = "adopt";
constexpr io::Duration leader_poll = std::chrono::seconds(1);
constexpr int max_command_polls = 5;  // A command waits this often for the lease of the previous command to end.
constexpr io::Duration outage_pause = std::chrono::seconds(5);
constexpr int max_outages = 12;  // In a row, without an adopted repository in between.

bool is_outage(ErrorCode code) {
  return code == ErrorCode::unavailable || code == ErrorCode::timeout || code == ErrorCode::disconnected ||
         code == ErrorCode::ambiguous;
}

Result<std::optional<AdoptionState>> state_of(const Ports& ports, const std::string& store) {
  return ports.catalog.read(catalog::adoption_state, store);
}

Result<std::vector<std::string>> pending_stores(const Ports& ports) {
  std::vector<std::string> pending;
  for (const auto& [name, store] : ports.stores) {
    HANSA_TRY(const auto state, state_of(ports, name));
    if (!state || state == AdoptionState::running) pending.push_back(name);
  }
  return pending;
}

io::Task<Result<void>> set_state(const Ports& ports, std::string store, AdoptionState state, TaskLeadership task) {
  catalog::Planner plan = [&](const catalog::Planning& planning) {
    return plan_adoption_state(planning, store, state, task);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.submit(std::move(plan)));
  co_return {};
}

// Adopts the content of a store. Returns false if there is none, in which case the adoption is complete.
io::Task<Result<bool>> adopt_content(const Ports& ports, std::string store, Inventory inventory, TaskLeadership task,
                                     Totals& totals) {
  const StoreWork work{ports, store, inventory, task};
  const bool found = !inventory.repositories().empty();
  const AdoptionState state = found ? AdoptionState::running : AdoptionState::complete;
  HANSA_CO_RETURN_IF_ERROR(co_await set_state(ports, store, state, task));
  report_incomplete_layouts(work, totals);
  if (!found) co_return false;
  ports.log.info("importing zot's images in place; the originals are kept",
                 {{"url", work.location("")}, {"repositories", inventory.repositories().size()}});
  HANSA_CO_RETURN_IF_ERROR(co_await follow_moved_objects(work));
  HANSA_CO_RETURN_IF_ERROR(co_await adopt_repositories(work, totals));
  co_return true;
}

// Returns an ErrorCode::conflict that ends with `advice` if an index.json is not the one that was adopted.
io::Task<Result<void>> require_unchanged(const StoreWork& work, std::string advice) {
  HANSA_CO_TRY(const auto changed, co_await first_changed_repository(work.ports.catalog, work.store, work.inventory));
  if (!changed) co_return {};
  co_return make_error(ErrorCode::conflict, work.location(index_key(*changed)) +
                                                " was written after it was imported; stop zot or make it read-only, " +
                                                advice);
}

io::Task<Result<void>> complete_store(const Ports& ports, std::string store, TaskLeadership task) {
  HANSA_CO_TRY(const Inventory inventory, co_await Inventory::list(ports, store));
  const StoreWork work{ports, store, inventory, task};
  HANSA_CO_RETURN_IF_ERROR(co_await require_unchanged(work, "and try again. The import continues where it stopped"));
  HANSA_CO_RETURN_IF_ERROR(co_await follow_moved_objects(work));
  co_return co_await set_state(ports, store, AdoptionState::complete, task);
}

io::Task<Result<void>> adopt_stores(const Ports& ports, std::vector<std::string> stores, TaskLeadership task,
                                    Totals& totals) {
  std::map<std::string, Inventory> inventories;
  std::vector<oci::RepositoryName> pending;
  for (const std::string& store : stores) {
    HANSA_CO_TRY(Inventory listed, co_await Inventory::list(ports, store));
    const StoreWork work{ports, store, inventories.emplace(store, std::move(listed)).first->second, task};
    auto add = [&] { return add_pending_repositories(work, pending); };
    HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::metadata, std::move(add)));
  }
  if (ports.settle_kinds) HANSA_CO_RETURN_IF_ERROR(co_await ports.settle_kinds(std::move(pending)));

  std::vector<std::string> running;
  for (auto& [store, inventory] : inventories) {
    HANSA_CO_TRY(const bool found, co_await adopt_content(ports, store, std::move(inventory), task, totals));
    if (found) running.push_back(store);
  }
  if (running.empty()) co_return {};
  for (const std::string& store : running) HANSA_CO_RETURN_IF_ERROR(co_await complete_store(ports, store, task));
  ports.log.info("finished the import", {{"repositories", totals.repositories},
                                         {"manifests", totals.manifests},
                                         {"tags", totals.tags},
                                         {"problems", totals.problems}});
  co_return {};
}

Result<void> show_waiting(const Ports& ports) {
  if (!ports.on_activity) return {};
  HANSA_TRY(const catalog::Totals totals, ports.catalog.read(&catalog::Snapshot::totals));
  ports.on_activity(fmt::format("waiting for another node to import zot's images ({} so far)",
                                format_count(totals.repositories, "repository", "repositories")));
  return {};
}

// Adopts the pending stores if this node can become the leader. Returns true if no store is pending afterwards.
io::Task<Result<bool>> try_adoption(const Ports& ports, jobs::TaskLeader& leader, Totals& totals) {
  HANSA_CO_TRY(auto pending, pending_stores(ports));
  if (pending.empty()) co_return true;
  HANSA_CO_TRY(const auto task, co_await leader.hold());
  HANSA_CO_TRY(pending, pending_stores(ports));  // hold() has brought the view up to date.
  if (pending.empty()) co_return true;
  if (!task) {
    HANSA_CO_RETURN_IF_ERROR(show_waiting(ports));
    co_return false;
  }
  HANSA_CO_RETURN_IF_ERROR(co_await adopt_stores(ports, std::move(pending), *task, totals));
  co_return true;
}

io::Task<Result<TaskLeadership>> lead_command(jobs::TaskLeader& leader) {
  for (int polls = 0; polls < max_command_polls; ++polls) {
    HANSA_CO_TRY(auto task, co_await leader.hold());
    if (task) co_return *std::move(task);
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(leader_poll));
  }
  co_return make_error(ErrorCode::conflict, "an import of zot's images is in progress; wait for it to finish");
}

}  // namespace

io::Task<Result<void>> adopt_at_start(Ports ports) {
  jobs::TaskLeader leader(ports.catalog, std::string(task_name));
  Totals totals;
  for (int outages = 0;;) {
    const std::size_t before = totals.repositories;
    const auto done = co_await try_adoption(ports, leader, totals);
    if (done && *done) co_return {};
    if (done || totals.repositories != before) outages = 0;
    if (!done) {
      if (!is_outage(done.error().code) || ++outages == max_outages) {
        co_return Error(done.error()).with_context("failed to import zot's images");
      }
      ports.log.warn("failed to import zot's images; retrying", {{"error", done.error().message}});
    }
    const io::Duration pause = done ? leader_poll : outage_pause;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause));
  }
}

io::Task<Result<Outcome>> adopt_changes(Ports ports) {
  jobs::TaskLeader leader(ports.catalog, std::string(task_name));
  HANSA_CO_TRY(const TaskLeadership task, co_await lead_command(leader));
  std::vector<std::string> stores;
  for (const auto& [name, store] : ports.stores) stores.push_back(name);
  Totals totals;
  HANSA_CO_RETURN_IF_ERROR(co_await adopt_stores(ports, std::move(stores), task, totals));
  Outcome outcome{.lines = std::move(totals.first_problems), .complete = totals.problems == 0};
  outcome.lines.push_back(
      fmt::format("imported {} with {} and {}", format_count(totals.repositories, "repository", "repositories"),
                  format_count(totals.manifests, "manifest", "manifests"), format_count(totals.tags, "tag", "tags")));
  co_return outcome;
}

io::Task<Result<Outcome>> remove_originals(Ports ports) {
  jobs::TaskLeader leader(ports.catalog, std::string(task_name));
  HANSA_CO_TRY(const TaskLeadership task, co_await lead_command(leader));
  HANSA_CO_TRY(const auto pending, pending_stores(ports));
  if (!pending.empty()) {
    co_return make_error(ErrorCode::conflict, "the import of store " + pending.front() +
                                                  " is unfinished; finish it first with `hansa import CONFIG`");
  }
  std::map<std::string, Inventory> inventories;
  for (const auto& [name, store] : ports.stores) {
    HANSA_CO_TRY(Inventory listed, co_await Inventory::list(ports, name));
    const StoreWork work{ports, name, inventories.emplace(name, std::move(listed)).first->second, task};
    HANSA_CO_RETURN_IF_ERROR(
        co_await require_unchanged(work, "and import the changes first with `hansa import CONFIG`"));
    HANSA_CO_RETURN_IF_ERROR(co_await follow_moved_objects(work));
  }
  // All stores are released before anything is deleted, because they may overlap in one bucket.
  for (const auto& [name, inventory] : inventories) {
    HANSA_CO_RETURN_IF_ERROR(co_await set_state(ports, name, AdoptionState::released, task));
  }
  HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.barrier());
  Outcome outcome;
  for (const auto& [name, inventory] : inventories) {
    const StoreWork work{ports, name, inventory, task};
    HANSA_CO_RETURN_IF_ERROR(co_await delete_leftovers(work, outcome));
  }
  co_return outcome;
}

}  // namespace hansa::adoption
