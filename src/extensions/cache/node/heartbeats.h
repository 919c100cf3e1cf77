// Heartbeats reports this cache node to the store nodes, and learns from their responses of the other nodes of its site
// and of the store nodes themselves.
//
// Thread safety: run the tasks on one executor. ready() and begin_leaving() are thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "extensions/cache/node/site.h"
#include "extensions/cache/node/store_client.h"

namespace hansa::cache {

class Heartbeats {
 public:
  // The referenced objects must outlive this one.
  struct Ports {
    StoreClient& client;
    StoreList& stores;
    Site& site;
    Logger& log;
    std::function<Report()> report;
  };
  Heartbeats(Ports ports, bool learn_stores) : ports_(std::move(ports)), learn_stores_(learn_stores) {}

  // Sends one heartbeat. Fails like StoreClient::send().
  io::Task<Result<void>> beat();
  // These two run until they are cancelled. The first sends a heartbeat every heartbeat_interval, and the second probes
  // the nodes of StoreList::next_to_probe().
  io::Task<void> keep_beating();
  io::Task<void> keep_probing();

  // Makes later heartbeats remove this node from its site.
  void begin_leaving() { leaving_ = true; }
  bool is_leaving() const { return leaving_; }
  // Returns true if the last heartbeat has succeeded and this node is not leaving.
  bool ready() const { return state_ == State::joined && !leaving_; }

 private:
  enum class State : std::uint8_t { starting, joined, unreachable, refused };
  io::Task<Result<SiteView>> exchange();

  const Ports ports_;
  const bool learn_stores_;
  std::vector<std::string> known_nodes_;  // As the last response has listed them.
  std::atomic<State> state_ = State::starting;
  std::atomic<bool> leaving_ = false;
  std::atomic<bool> unlisted_ = false;
};

}  // namespace hansa::cache
