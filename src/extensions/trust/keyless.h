// KeylessVerifier has the program cosign verify a keyless signature against a trusted root, without a network. The
// result is stored, so that cosign runs once for the whole cluster:
//
//   trust/keyless/<signature manifest>/<hash of the bundle and the root>
//
// Private to this module. Thread safety: may be used from any executor.
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include "base/io/disk.h"
#include "base/io/process.h"
#include "base/io/semaphore.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/trust/claims.h"

namespace hansa::trust {

inline constexpr io::Duration cosign_timeout = std::chrono::seconds(8);
inline constexpr std::size_t max_cosign_processes = 2;  // On one node.
// A rejection is stored only this long, because its cause may have been the installation of cosign.
inline constexpr io::Duration rejection_lifetime = std::chrono::hours(1);

// They must outlive the verifier.
struct KeylessPorts {
  catalog::Catalog& catalog;
  io::Process& process;
  io::Disk& disk;
  Logger& log;
  std::string program;    // An absolute path. Empty if this node lacks cosign.
  std::string directory;  // For cosign's input files. Nothing else may use it.
};

class KeylessVerifier {
 public:
  explicit KeylessVerifier(KeylessPorts ports) : ports_(std::move(ports)) {}

  // Returns true if the root vouches for the signature, its time, and the signer's name and issuer. It waits while
  // another node verifies the same, so give it a deadline. Fails with ErrorCode::unsupported if cosign is needed but
  // missing. The arguments must outlive the task.
  io::Task<Result<bool>> verify(const oci::Digest& manifest, const CertifiedSigner& signer, const std::string& root);
  // Removes expired rejections, and the results of signatures that no repository has.
  io::Task<Result<void>> sweep();

  std::uint64_t runs() const { return runs_; }  // Of cosign, since the process started.

 private:
  Result<std::optional<bool>> stored_result(const std::string& key);
  io::Task<Result<bool>> run_cosign(const oci::Digest& manifest, const CertifiedSigner& signer,
                                    const std::string& root);
  io::Task<Result<void>> store_result(const std::string& key, bool accepted);

  const KeylessPorts ports_;
  io::Semaphore processes_{"runs of cosign", max_cosign_processes};
  std::atomic<std::uint64_t> runs_ = 0;
};

}  // namespace hansa::trust
