// Both ends of the routes through which `hansa backup` and `hansa export` use the backup::Source of a running server.
// The command writes the destination itself, so the server needs no access to it. The routes are local, because they
// hand out every image and the hashes of all passwords.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/io/asio/event_loops.h"
#include "extensions/backup/source.h"
#include "host/api/route.h"

namespace hansa::backup {

// The referenced objects must outlive the routes, which use them on any event loop.
struct ServedSource {
  Source& source;
  Source& view_source;  // The same node with Freshness::local.
  node::Node& node;
  io::Random& random;
};
void add_source_routes(std::vector<api::Route>& routes, ServedSource served);

// Returns the source of the server whose socket is in `directory`. Use it on the first of `loops`, which must outlive
// it. Fails like cli::Client::on_socket().
Result<std::unique_ptr<Source>> connect_to_source(const std::string& directory, io::asio::EventLoops& loops,
                                                  catalog::Freshness freshness = catalog::Freshness::current);

}  // namespace hansa::backup
