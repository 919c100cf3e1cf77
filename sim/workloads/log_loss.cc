#include "sim/workloads/log_loss.h"

#include <algorithm>
#include <chrono>

namespace hansa::sim {
namespace {

constexpr int max_repair_rounds = 6;
constexpr io::Duration repair_round = std::chrono::seconds(2);

std::uint64_t number_in_key(const std::string& key) {
  return std::stoull(key.substr(key.rfind('/') + 1));
}

}  // namespace

std::vector<std::string> LogLoss::keys_under(BucketModel& service, const std::string& directory) const {
  std::vector<std::string> keys;
  for (const auto& [key, bytes] : service.objects()) {
    if (key.starts_with(BucketCluster::prefix() + directory)) keys.push_back(key);
  }
  return keys;
}

std::optional<meta::log::LogStatus> LogLoss::status_of(std::size_t member) const {
  return cluster_.ready(member) ? cluster_.node(member)->status().log : std::nullopt;
}

bool LogLoss::delete_old_item() {
  constexpr std::uint64_t newest_items = 8;  // Only these are still needed in most runs.
  const std::uint64_t kind = random_.below(4);
  BucketModel& service = kind == 0 ? cluster_.services().front() : cluster_.log_service();
  const auto keys = keys_under(service, kind == 0 ? "checkpoints/" : kind == 1 ? "log/trim/" : "log/entry/");
  if (keys.empty()) return false;
  const std::uint64_t choices = random_.one_in(4) ? keys.size() : std::min<std::uint64_t>(keys.size(), newest_items);
  const std::string key = keys[keys.size() - 1 - random_.below(1 + random_.below(choices))];
  world_.run_for(2 * sim_look_ahead_after);
  bool is_in_a_view = false;
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const auto status = status_of(i);
    if (!status || cluster_.node(i)->status().metadata->loading) continue;
    is_in_a_view = is_in_a_view || kind <= 1 || status->entry > number_in_key(key);
  }
  if (!is_in_a_view) return false;
  cluster_.log(0).info("deleting an item of the commit log", {{"path", key}});
  return service.lose(key);
}

bool LogLoss::delete_last_entry() {
  const auto keys = keys_under(cluster_.log_service(), "log/entry/");
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const auto status = status_of(i);
    if (keys.empty() || !status || status->entry != number_in_key(keys.back())) return false;
  }
  cluster_.log(0).info("deleting the last entry of the commit log", {{"path", keys.back()}});
  return cluster_.log_service().lose(keys.back());
}

bool LogLoss::run_command(std::size_t member, const std::string& verb) {
  const std::function<io::Task<Result<std::string>>(node::Node&)> command = [verb](node::Node& node) {
    return node.cluster_operation(node::parse_operation(verb, "").value());
  };
  const auto answer = run(world_, executor_, cluster_.call_node<Result<std::string>>(member, command));
  return answer && *answer;
}

// The clients go on cutting readers off from the log, so each step heals the cluster again.
bool LogLoss::is_writable() {
  constexpr int steps = 8;
  cluster_.restart_failed();
  for (int step = 0; step < steps; ++step) {
    cluster_.heal();
    if (cluster_.wait_until_joined(repair_round / steps)) return true;
  }
  return false;
}

std::vector<std::string> LogLoss::follow_messages() {
  // An operator who has seen no message does nothing.
  const bool waits = random_.one_in(4);
  for (io::Duration waited{}; waits && waited < sim_verify_interval + 2 * repair_round; waited += repair_round) {
    cluster_.heal();
    world_.run_for(repair_round);
  }
  if (waits && is_writable()) return {};
  for (int round = 0; round < max_repair_rounds; ++round) {
    bool repaired = false;
    for (std::size_t i = 0; i < cluster_.size() && !repaired; ++i) repaired = run_command(i, "checkpoint");
    if (is_writable() && repaired) return {};
  }
  return restore();
}

std::vector<std::string> LogLoss::restore() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    cluster_.heal();
    if (cluster_.running(i)) cluster_.stop(i);
  }
  auto restored = cluster_.restore_log({});
  // A write that timed out may arrive in the gap later. The operator then keeps the state that has come furthest.
  if (!restored && restored.error().cause == ErrorCause::log_forked) {
    restored = cluster_.restore_log({.checkpoint = cluster_.newest_checkpoint(), .discard_newer = true});
  }
  if (!restored) return {"the restore of the commit log failed: " + describe(restored.error())};
  cluster_.log(0).info("restored the commit log", {{"path", restored->checkpoint}});
  cluster_.start_all();
  for (int round = 0; round < max_repair_rounds; ++round) {
    if (is_writable() && run_command(0, "clear-alarm")) return {};
  }
  return {"the members do not start after a restore of the commit log: " + cluster_.start_error(0)};
}

}  // namespace hansa::sim
