// Fleet is a store node and its cache nodes, each on a simulated machine, and the clients on those machines.
//
//   Fleet fleet;
//   const Blob& blob = fleet.push(MiB);
//   fleet.add_site(3, blob);                     // "a" owns the blob, and "b" would succeed it
//   const Pull& pull = fleet.begin_pull(fleet["c"], blob);
//   fleet.finish_pulls();
//   EXPECT_THAT(fleet.routes(), ElementsAre("store>a", "a>c"));
//
// HANSA_TRACE=1 prints the logs of the cache nodes, and 2 also that of the store node.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "extensions/cache/node/cache_node.h"
#include "tests/simulated/cache_nodes/http_network.h"
#include "tests/simulated/three_sites/site.h"

namespace hansa::cache_nodes {

struct Blob {
  std::string content;
  oci::Digest digest;
};

// The bytes that a client wants.
struct Part {
  std::uint64_t offset = 0;
  std::optional<std::uint64_t> length = std::nullopt;  // The rest of the blob if it is absent.
  bool names_end = true;  // Otherwise the client asks for the rest and then leaves, as containerd does for a piece.
  std::string repository = "app";
};

// One request of a client, which compares each byte with the blob. It does not retry.
struct Pull {
  std::string node;
  int status = 0;  // 0 without a response.
  std::uint64_t received = 0;
  bool has_wrong_bytes = false;
  bool is_complete = false;                         // It has all the bytes that it wants, right or wrong.
  std::optional<io::Duration> took = std::nullopt;  // Set when it has ended.

  bool succeeded() const { return is_complete && !has_wrong_bytes; }
};

// The bytes of a blob that one machine has sent to another in one response.
struct Transfer {
  std::string from;
  std::string to;
  std::uint64_t offset = 0;
  std::uint64_t sent = 0;
  std::uint64_t read = 0;
};

struct NodeOptions {
  std::string site = "here";
  std::string url = {};  // The key cache.url. Empty stands for the machine's own address.
  std::uint64_t cache_size = GiB;
};

// A machine with a cache node.
class Machine {
 public:
  Machine(sim::World& world, Network& network, const std::string& name, const std::string& address,
          cache::CacheNode::Options options);

  void start();
  void stop();  // The node first leaves its site.
  void kill(sim::Loss loss = sim::Loss::nothing);
  void freeze(io::Duration duration) { executor_.pause(duration); }
  void limit(std::uint64_t bytes_per_second);  // In both directions.
  bool is_running() const { return process_ != nullptr; }

  std::string url() const { return options_.self.url(); }
  // Returns the value of a series, whose name lacks the prefix hansa_cache_node_.
  std::uint64_t metric(const std::string& series);
  const std::vector<std::string>& warnings() const { return process_->log.warnings(); }
  std::vector<std::string> files();  // Returns the paths of the cached blobs.
  bool has(const Blob& blob);

  Host host;
  sim::SimDisk disk;

 private:
  struct Process {
    explicit Process(Machine& machine);
    three_sites::MachineLog log;
    NullLogger access_log;
    io::Traffic traffic;
    Endpoint endpoint;
    cache::CacheNode node;
  };

  sim::World& world_;
  Network& network_;
  const cache::CacheNode::Options options_;
  sim::SimExecutor executor_{world_, host.name};
  sim::SimClock clock_{world_, host.name};
  sim::SimRandom random_{world_.random(host.name + "/random")};
  std::unique_ptr<Process> process_;
};

class Fleet {
 public:
  explicit Fleet(std::uint64_t seed = 1);
  ~Fleet();

  const Blob& push(std::uint64_t size);
  Machine& add(const std::string& name, const NodeOptions& options = {});
  // Starts the nodes "a", "b" and so on, in the order in which they own `blob`, and waits until they know each other.
  void add_site(std::size_t count, const Blob& blob, const NodeOptions& options = {});
  void await_sites() { world.run_for(2 * cache::heartbeat_interval); }
  Machine& operator[](const std::string& name) { return machines.at(name); }
  Machine& owner_of(const Blob& blob);
  void limit_links(std::uint64_t bytes_per_second);
  void revoke(const std::string& site);

  void start_store();
  void kill_store();
  void freeze_store(io::Duration duration) { store_.pause(duration); }
  const std::vector<std::string>& store_warnings() const { return store_.warnings(); }
  Json status();  // Returns that of `hansa cluster status`.

  // The client runs on the machine of the node.
  const Pull& begin_pull(Machine& machine, const Blob& blob, Part part = {});
  void finish_pulls();
  const Pull& pull(Machine& machine, const Blob& blob, Part part = {});

  // These are in the order in which the transfers began. A route is "FROM>TO".
  std::vector<Transfer> transfers() const;
  std::vector<std::string> routes() const;
  std::uint64_t sent_by(const std::string& name) const;

  sim::World world;
  Network network;
  Host store_host{world, "store", "10.0.1.1:5000"};
  std::map<std::string, Machine> machines;
  std::deque<Pull> pulls;

 private:
  Json admin(const std::string& method, const std::string& path, const Json& body = {});
  Machine& add_at(const std::string& name, const std::string& address, const NodeOptions& options);
  io::Task<void> run_pull(Host& host, const Blob& blob, Part part, Pull& pull);

  three_sites::Site store_;
  std::unique_ptr<Endpoint> store_endpoint_;
  std::map<std::string, Json> credentials_;  // By site.
  std::deque<Blob> blobs_;
  sim::SimRandom contents_{world.random("contents")};
  sim::SimExecutor client_executor_{world, "clients"};
  io::TaskScope clients_{client_executor_};
};

}  // namespace hansa::cache_nodes
