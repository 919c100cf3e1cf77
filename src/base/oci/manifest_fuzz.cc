// Checks that parsing any manifest terminates without a crash. For accepted manifests, a second parser that ignores key
// case, as Go clients do, must find the same references, because garbage collection keeps only those.
#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <set>

#include "base/assert.h"
#include "base/oci/manifest.h"

namespace {

using Json = nlohmann::json;
using Digests = std::multiset<std::string>;

bool is_key(std::string_view key, std::string_view name) {
  return std::ranges::equal(key, name, [](char a, char b) { return (a | ('a' - 'A')) == b; });
}

void add_digest(const Json& descriptor, Digests& out) {
  for (const auto& [key, value] : descriptor.items()) {
    if (is_key(key, "digest")) out.insert(value.get<std::string>());
  }
}

Digests seen_by_clients(const Json& body) {
  Digests out;
  for (const auto& [key, value] : body.items()) {
    if (is_key(key, "config")) add_digest(value, out);
    if (!is_key(key, "layers") && !is_key(key, "manifests")) continue;
    for (const Json& descriptor : value) add_digest(descriptor, out);
  }
  return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa::oci;
  for (const auto type :
       {media_type::image_manifest, media_type::image_index, media_type::docker_manifest, media_type::docker_list}) {
    const auto parsed = parse_manifest(type, std::as_bytes(std::span(data, size)));
    if (!parsed) continue;
    Digests seen;
    for (const auto* list : {&parsed->blobs, &parsed->foreign, &parsed->children}) {
      for (const Descriptor& descriptor : *list) seen.insert(descriptor.digest.text());
    }
    HANSA_ASSERT(seen.size() <= max_references, "no more references than the limit");
    const Json body = Json::parse(data, data + size, nullptr, false);
    HANSA_ASSERT(body.is_object(), "an accepted manifest must be valid JSON for other parsers");
    HANSA_ASSERT(seen == seen_by_clients(body), "clients and the registry must see the same references");
  }
  return 0;
}
