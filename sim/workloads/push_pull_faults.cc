// The main loop of PushPull: fault injection, restarts, and the checks after each start and at the end.
#include <algorithm>

#include "sim/workloads/fault_loop.h"
#include "sim/workloads/push_pull.h"
#include "sim/workloads/stored.h"

namespace hansa::sim {
namespace {

constexpr io::Duration gc_settle_time = std::chrono::seconds(60);  // Many grace periods and GC cycles.
constexpr std::uint64_t max_uptime_us = 12'000'000;                // Between two crashes.
constexpr std::uint64_t max_fault_interval_us = 3'000'000;         // Between two rounds of faults.
constexpr std::uint64_t max_node_pause_ms = 5'000;                 // Ten ticks.
constexpr std::uint64_t max_clock_step_hours = 50'000;             // Largest step of the wall clock.
// Disk calls before a power failure; about two seconds.
constexpr std::uint64_t max_calls_before_power_failure = 1'500;

}  // namespace

io::Task<void> PushPull::check_all() {
  for (auto& client : clients_) {
    std::vector<std::string> tags;
    for (const auto& [tag, possible] : client.tags) tags.push_back(tag);
    for (const auto& tag : tags) co_await pull(client, tag);
    for (const auto& digest : client.erased) {
      auto head = co_await node_.registry().head_manifest(access(client), client.repository, oci::Reference(digest));
      if (head) violation(client, "P8 violated: a deleted manifest reappeared: " + digest.text());
    }
  }
}

void PushPull::inject_faults() {
  if (options_.disk_faults && random_.one_in(6)) {
    const ErrorCode code = random_.one_in(2) ? ErrorCode::io : ErrorCode::out_of_space;
    node_.disk().fail(
        {.call = random_.one_in(2) ? Call::any : Call::sync, .nth = random_.between(1, 200), .code = code});
  }
  if (random_.one_in(4)) {
    node_.clock().jump_wall(std::chrono::hours(static_cast<std::int64_t>(random_.below(2 * max_clock_step_hours)) -
                                               static_cast<std::int64_t>(max_clock_step_hours)));
  }
  if (random_.one_in(8)) node_.executor().pause(std::chrono::milliseconds(random_.below(max_node_pause_ms)));
  inject_process_faults(node_.executor(), node_.clock(), process_random_, std::chrono::milliseconds(max_node_pause_ms));
  if (process_random_.one_in(8)) node_.clock().set_drift(draw_drift(process_random_));
  const bool slow = random_.one_in(6);
  node_.disk().set_delay(io::Duration::zero(), std::chrono::milliseconds(slow ? random_.below(100) : 0));
}

// Runs until the clients finish or a crash is due, either at a random time or at a random disk call.
void PushPull::run_until_crash(io::TaskScope& scope) {
  auto& disk = node_.disk();
  const auto crash_at = world_.now() + std::chrono::microseconds(200'000 + random_.below(max_uptime_us));
  std::uint64_t last_call = 0;
  if (options_.crashes && random_.one_in(3)) {
    const Fault power{.call = Call::any,
                      .nth = random_.between(1, max_calls_before_power_failure),
                      .code = ErrorCode::io,
                      .permanent = true};
    disk.fail(power);
    last_call = disk.calls(Call::any) + power.nth;
  }
  const auto over = [&] { return scope.running() == 0 || (last_call > 0 && disk.calls(Call::any) >= last_call); };
  while (!over() && (!options_.crashes || world_.now() < crash_at)) {
    inject_faults();
    io::Duration interval = std::chrono::microseconds(random_.between(1, max_fault_interval_us));
    if (options_.crashes) interval = std::min(interval, crash_at - world_.now());
    const auto next = world_.now() + interval;
    // A paused node has no events that would advance the time.
    if (!world_.run_until(over, interval)) world_.run_for(next - world_.now());
  }
}

// Flips a bit in a blob that a tag is known to reference. REQUIRES: the node is stopped.
std::optional<PushPull::CorruptedBlob> PushPull::corrupt_blob() {
  if (!options_.corruption || !random_.one_in(3)) return std::nullopt;
  for (auto& client : clients_) {
    for (const auto& [tag, possible] : client.tags) {
      if (possible.size() != 1 || !possible.begin()->has_value()) continue;
      const auto& blobs = client.images.at(**possible.begin()).blobs;
      const auto& [chosen, content] = drawn_from(blobs, random_);
      CorruptedBlob corrupted{.client = &client, .digest = chosen, .content = content};
      corrupted.at = random_.below(corrupted.content.size());
      const std::string hex = corrupted.digest.hex();
      const std::string file = "/data/blobs/sha256/" + hex.substr(0, 2) + "/" + hex;
      const auto present = node_.disk().info(file);
      if (!present || present->size != corrupted.content.size()) return std::nullopt;  // check_all() reports the loss.
      node_.disk().flip(file, corrupted.at);
      return corrupted;
    }
  }
  return std::nullopt;
}

// Clears all faults, starts the node and checks its content. Returns false if the node fails to start.
bool PushPull::restart_and_check() {
  node_.disk().clear_faults();
  node_.disk().set_delay(io::Duration::zero(), io::Duration::zero());
  const auto corrupted = corrupt_blob();
  auto started = node_.start();
  if (!started) {
    violations_.push_back("the node failed to restart: " + describe(started.error()));
    return false;
  }
  if (corrupted) run(world_, node_.executor(), check_corrupted_blob(*corrupted));
  run(world_, node_.executor(), check_all());
  return true;
}

void PushPull::run_all() {
  run(world_, node_.executor(), history_.prepare());
  while (std::ranges::any_of(clients_, [this](const Client& c) { return c.done < options_.operations; })) {
    if (!node_.running() && !restart_and_check()) return;
    io::TaskScope scope(node_.executor());
    for (auto& client : clients_) scope.spawn("client", client_loop(client));
    scope.spawn("history", history_.run());
    run_until_crash(scope);
    if (scope.running() == 0) break;
    ++crashes_;
    const Loss loss = random_.one_in(3) ? Loss::nothing : Loss::unsynced;
    if (loss == Loss::unsynced) ++power_cuts_;
    node_.kill(loss, scope);
  }
  if (node_.running()) node_.stop();
  if (!restart_and_check()) return;
  run(world_, node_.executor(), history_.check());
  run(world_, node_.executor(), history_.remove_all());
  world_.run_for(gc_settle_time);
  run(world_, node_.executor(), check_all());
  check_disk();
}

// Returns the hex digests of everything reachable from a tag.
std::set<std::string> PushPull::needed_files() const {
  std::set<std::string> needed;
  for (const auto& client : clients_) {
    for (const auto& [tag, possible] : client.tags) {
      if (possible.size() != 1 || !possible.begin()->has_value()) continue;
      const Image& image = client.images.at(**possible.begin());
      needed.insert(image.digest.hex());
      for (const auto& [digest, content] : image.blobs) needed.insert(digest.hex());
    }
  }
  return needed;
}

// Checks that no unneeded blob and no staged upload is left on the disk.
void PushPull::check_disk() {
  const auto needed = needed_files();
  for (const auto& file : stored_files(node_.disk())) {
    if (!needed.contains(file.substr(0, sha256_hex_digits)))
      violations_.push_back("P7 violated: an unreferenced file was never collected: " + file);
  }
  auto staged = node_.disk().list("/data/staging");
  if (staged && !staged->empty())
    violations_.push_back("P11 violated: a staged upload never expired: " + staged->front().name);
}

}  // namespace hansa::sim
