// HTTP between simulated machines. Each request has its own connection, which fails as one of TCP does:
//
//   The server is killed       The connection ends at once, and new ones are refused.
//   The server is frozen       Connections are accepted, but nothing arrives.
//   The link is cut            Nothing arrives until it heals, and new connections time out.
//   The client stops reading   The server stops once the socket's buffer is full.
//   The client goes away       The server cancels the request.
//
// A body passes the outgoing link of its server and the incoming link of its client. Requests have no bodies.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/io/scope.h"
#include "net/http/client/client.h"
#include "net/http/server/server.h"
#include "sim/ports/link.h"

namespace hansa::cache_nodes {

struct Link {
  Link(sim::World& world, const std::string& name) : queue(world, name) {}
  // Sets the bytes per second. 0 ends the limit.
  void limit(std::uint64_t bytes_per_second) { queue.set({.rate = rate = bytes_per_second}); }

  sim::SimLink queue;
  std::uint64_t rate = 0;
};

struct Host {
  Host(sim::World& world, const std::string& label, std::string host_and_port)
      : name(label), address(std::move(host_and_port)), out(world, label + "/out"), in(world, label + "/in") {}

  const std::string name;
  const std::string address;
  Link out;
  Link in;
  int bodies_to_damage = 0;  // A bit of the first byte changes in so many further streams to other hosts.
};

// A streamed body from one host to another. Only blobs are streamed.
struct Stream {
  std::string from;
  std::string to;
  http::ClientRequest request;
  std::uint64_t sent = 0;  // The bytes that have reached the socket of the client.
  std::uint64_t read = 0;  // Those of them that the client has read.
};

class Endpoint;

class Network {
 public:
  // Drops all packets between two hosts.
  void cut(const Host& a, const Host& b) { cuts_.insert(std::minmax(a.name, b.name)); }
  void heal() { cuts_.clear(); }
  bool is_cut(const Host& a, const Host& b) const { return cuts_.contains(std::minmax(a.name, b.name)); }
  const std::deque<Stream>& streams() const { return streams_; }  // In the order in which they began.

 private:
  friend class Endpoint;
  std::map<std::string, Endpoint*> listeners_;  // By address.
  std::set<std::pair<std::string, std::string>> cuts_;
  std::deque<Stream> streams_;
};

// The sockets of one process. Await close() before destroying it.
class Endpoint final : public http::Sender {
 public:
  Endpoint(Network& network, Host& host, io::Executor& executor) : network_(network), host_(host), scope_(executor) {}

  void listen(http::Handler handler);
  io::Task<Result<http::ClientResponse>> send(std::string address, http::ClientRequest request) override;
  // Ends all connections, as the kernel does for a killed process. Nothing is sent afterwards.
  void disconnect();
  io::Task<void> close() { return scope_.close(); }  // REQUIRES: disconnect() was called.

 private:
  struct Connection;
  class ResponseBody;

  void add(const std::shared_ptr<Connection>& connection);
  io::Task<void> serve(std::shared_ptr<Connection> connection);
  io::Task<void> respond(Connection& connection);
  io::Task<Result<void>> send_body(Connection& connection, io::ByteSource& body, std::uint64_t& sent);
  io::Task<Result<void>> travel(const Host& to, io::Duration time);

  Network& network_;
  Host& host_;
  http::Handler handler_;
  bool is_disconnected_ = false;
  std::vector<std::weak_ptr<Connection>> connections_;
  io::TaskScope scope_;
};

}  // namespace hansa::cache_nodes
