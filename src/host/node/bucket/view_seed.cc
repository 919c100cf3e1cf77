#include "host/node/bucket/view_seed.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crypto/mac.h"
#include "base/io/wait.h"
#include "base/json_fields.h"
#include "host/node/bucket/descriptor.h"
#include "host/node/view_fetch.h"

namespace hansa::node {

void for_fields(Is<Contacts> auto& contacts, auto field) {
  field("secret", contacts.secret);
  field("addresses", contacts.addresses);
}

namespace {

constexpr std::size_t max_contacts_bytes = 64 * KiB;

// The checkpoints contain the same secret, so every start checks that this directory is private.
std::string contacts_key(const Options& options) {
  return cluster_prefix(options.cluster->cluster) + "checkpoints/contacts";
}

io::Task<Result<Contacts>> read_contacts(const Ports& ports, const Options& options) {
  object_store::ObjectStore& bucket = *ports.stores.at(std::string(default_store));
  auto read = object_store::read_object(bucket, contacts_key(options), max_contacts_bytes);
  HANSA_CO_TRY(const std::string text,
               co_await io::with_deadline(options.bucket->log.timings.read_timeout, std::move(read)));
  co_return decode_fields<Contacts>(text, Strictness::complete);
}

}  // namespace

std::string cluster_secret(const std::string& stored, const std::string& secret_file) {
  return crypto::hmac_sha256_hex(stored, "hansa cluster secret\n" + secret_file);
}

io::Task<Result<void>> write_contacts(const Ports& ports, const Options& options, Contacts contacts) {
  object_store::ObjectStore& bucket = *ports.stores.at(std::string(default_store));
  return bucket.put(contacts_key(options), io::share_bytes(encode_fields(contacts)),
                    object_store::ObjectKind::metadata);
}

io::Task<Result<std::string>> fetch_contact_view(const Ports& ports, const Options& options) {
  HANSA_CO_TRY(const Contacts contacts, co_await read_contacts(ports, options));
  const BucketOptions& bucket = *options.bucket;
  ViewFetch::Request request;
  for (const auto& [id, address] : contacts.addresses) {
    // A member with this node's address is an earlier run of it.
    if (address != options.cluster->peer) request.peers.push_back({io::NodeId(id), address});
  }
  if (request.peers.size() > 1) {  // Nodes that start together begin with different peers.
    std::swap(request.peers.front(), request.peers[ports.random.below(request.peers.size())]);
  }
  request.secret =
      bucket.secret_file.derive([&contacts](const std::string& file) { return cluster_secret(contacts.secret, file); });
  request.on_progress = [&bucket](std::uint64_t bytes, std::uint64_t total) {
    if (!bucket.on_activity) return;
    bucket.on_activity(fmt::format("copying the metadata from a peer ({} of {} MiB)", bytes / MiB, total / MiB));
  };
  if (bucket.on_secret) bucket.on_secret(request.secret);
  ViewFetch fetch(ports.disk, ports.log, *ports.peers, ports.peer_directory, bucket.node, options.root);
  co_return co_await fetch.fetch_from(std::move(request));
}

}  // namespace hansa::node
