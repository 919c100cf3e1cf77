// Clients pull blobs and parts of them through a site, whose nodes suffer random faults. Checks:
//
//   bytes     No complete response has a wrong byte. No response at all has one unless a link has damaged bytes.
//   served    A pull succeeds without a retry, unless its own node fails or a link has damaged bytes.
//   progress  Every pull ends.
//   recovery  After the faults, every node serves every blob, and the second time without any transfer.
#include <gtest/gtest.h>

#include <set>

#include "tests/simulated/cache_nodes/fleet.h"
#include "tests/simulated/three_sites/seeds.h"

namespace hansa::cache_nodes::seeded_test {
namespace {

using namespace std::chrono_literals;
using three_sites::Violation;

constexpr std::size_t node_count = 5;
constexpr std::uint64_t link_rate = 128 * KiB;
constexpr int steps = 40;

class Scenario {
 public:
  explicit Scenario(std::uint64_t seed) : fleet_(seed) {
    // A blob without a list, one for a wide tree, and two for chains.
    for (const std::uint64_t size : {10 * KiB, 100 * KiB, 300 * KiB, 600 * KiB}) {
      blobs_.push_back(&fleet_.push(size + random_.below(KiB)));
    }
    fleet_.add_site(node_count, *blobs_.back());
    fleet_.limit_links(link_rate);
  }

  void run() {
    for (int step = 0; step < steps; ++step) {
      Machine& machine = fleet_[std::string(1, static_cast<char>('a' + random_.below(node_count)))];
      if (!machine.is_running()) {
        machine.start();
      } else if (random_.one_in(4)) {
        inject_fault(machine);
      } else {
        begin_pull(machine);
      }
      fleet_.world.run_for(std::chrono::milliseconds(random_.below(400)));
    }
    fleet_.finish_pulls();
    check_pulls();
    heal();
    check_recovery();
  }

 private:
  void note(const Machine& machine, const std::string& what) {
    if (three_sites::wanted_trace() == three_sites::Trace::none) return;
    fmt::print(stderr, "{:.3f} {}: {}\n", std::chrono::duration<double>(fleet_.world.now()).count(), machine.host.name,
               what);
  }

  void begin_pull(Machine& machine) {
    const Blob& blob = *sim::drawn_from(blobs_, random_);
    Part part;
    if (random_.one_in(3)) {
      part.offset = random_.below(blob.content.size());
      part.length = random_.between(1, blob.content.size() - part.offset);
      part.names_end = random_.one_in(2);
    }
    note(machine, fmt::format("pull {} of {} from {}", fleet_.pulls.size(), blob.digest.text(), part.offset));
    fleet_.begin_pull(machine, blob, part);
  }

  void excuse_pulls(const Machine& machine) {
    for (const Pull& pull : fleet_.pulls) {
      if (pull.node == machine.host.name && !pull.took) excused_.insert(&pull);
    }
  }

  void inject_fault(Machine& machine) {
    enum : std::uint8_t { kill, power_cut, freeze, slow_link, cut_link, disk_error, wrong_bytes, kinds };
    const std::uint64_t kind = random_.below(may_damage_ ? kinds : wrong_bytes);
    note(machine,
         std::array{"kill", "power cut", "freeze", "slow link", "cut link", "disk error", "wrong bytes"}[kind]);
    if (kind == kill || kind == power_cut) {
      excuse_pulls(machine);
      machine.kill(kind == kill ? sim::Loss::nothing : sim::Loss::unsynced);
    }
    if (kind == power_cut || kind == disk_error) bad_disks_.insert(machine.host.name);
    if (kind == freeze) machine.freeze(std::chrono::seconds(random_.between(1, 12)));
    if (kind == slow_link) machine.limit(link_rate / 4);
    if (kind == cut_link) {
      const Machine& other = sim::drawn_from(fleet_.machines, random_).second;
      if (&other != &machine) fleet_.network.cut(machine.host, other.host);
    }
    if (kind == disk_error) machine.disk.fail({.nth = random_.between(1, 20)});
    if (kind == wrong_bytes) {
      ++machine.host.bodies_to_damage;
      has_damaged_ = true;
    }
  }

  void check_pulls() const {
    for (std::size_t number = 0; number < fleet_.pulls.size(); ++number) {
      const Pull& pull = fleet_.pulls[number];
      const std::string name = fmt::format("pull {} at {}, with status {},", number, pull.node, pull.status);
      if (pull.has_wrong_bytes && (pull.is_complete || !has_damaged_)) {
        throw Violation("bytes: " + name + " has wrong bytes");
      }
      const bool may_fail = has_damaged_ || excused_.contains(&pull) || bad_disks_.contains(pull.node);
      if (!pull.is_complete && !may_fail) throw Violation("served: " + name + " failed");
    }
  }

  void heal() {
    fleet_.network.heal();
    fleet_.limit_links(0);
    for (auto& [name, machine] : fleet_.machines) {
      machine.host.bodies_to_damage = 0;
      machine.disk.clear_faults();
      if (!machine.is_running()) machine.start();
    }
    fleet_.world.run_for(blob::cache_pause);
  }

  void pull_everything() {
    fleet_.pulls.clear();
    for (auto& [name, machine] : fleet_.machines) {
      for (const Blob* blob : blobs_) fleet_.begin_pull(machine, *blob);
    }
    fleet_.finish_pulls();
  }

  void check_recovery() {
    excused_.clear();
    has_damaged_ = false;
    pull_everything();  // A node finds a file that a power cut has damaged only when it reads that file.
    check_pulls();
    bad_disks_.clear();
    pull_everything();
    check_pulls();
    const std::size_t transfers = fleet_.transfers().size();
    pull_everything();
    check_pulls();
    if (fleet_.transfers().size() != transfers) throw Violation("recovery: a node does not keep a blob");
  }

  Fleet fleet_;
  sim::SimRandom random_{fleet_.world.random("scenario")};
  std::vector<const Blob*> blobs_;
  const bool may_damage_ = fleet_.world.seed() % 2 == 0;
  bool has_damaged_ = false;
  std::set<const Pull*> excused_;    // Their nodes were killed.
  std::set<std::string> bad_disks_;  // By node.
};

TEST(CacheSeeds, ClientsGetTheRightBytesDespiteFaults) {
  three_sites::for_each_seed("1-6", [](std::uint64_t seed) { Scenario(seed).run(); });
}

}  // namespace
}  // namespace hansa::cache_nodes::seeded_test
