// The verifier of one node (docs/design/signatures.md).
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "base/bytes.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/trust/verifier.h"
#include "registry/plane/blob_plane.h"

namespace hansa::trust {

inline constexpr io::Duration max_verification_time = std::chrono::seconds(10);  // For the signatures of one image.
inline constexpr std::size_t max_concurrent_examinations = 16;                   // Of signature manifests.
inline constexpr std::size_t max_cache_bytes = 64 * MiB;                         // About 50,000 signatures.
// For one request's part of the search among the older signatures of an image. The next request goes on from there.
inline constexpr io::Duration max_search_time = std::chrono::seconds(3);
inline constexpr std::size_t max_remembered_searches = 10'000;  // A forgotten one begins again.
// A search that found nothing is repeated after this time, since a certificate may have become valid.
inline constexpr io::Duration failed_search_lifetime = std::chrono::minutes(10);

class KeylessVerifier;

// They must exist while a call is in progress.
struct Ports {
  catalog::Catalog& catalog;
  registry::BlobPlane& plane;
  Logger& log;
  KeylessVerifier* keyless = nullptr;  // Keyless signatures stay pending without it.
};

struct Statistics {
  std::uint64_t examined = 0;  // Signature manifests that were read.
  std::uint64_t pending = 0;   // Verdicts with a signature that could not be read in time.
  std::uint64_t cache_bytes = 0;
};

class Service : public Verifier {
 public:
  virtual Statistics statistics() const = 0;
};

// `own_thread` is false in the simulator.
std::unique_ptr<Service> make_service(Ports ports, Settings settings, bool own_thread = true);

}  // namespace hansa::trust
