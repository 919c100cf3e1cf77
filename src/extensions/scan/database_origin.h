// DatabaseOrigin reads the artifact of one trivy database from another registry or from this one.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "extensions/scan/ports.h"
#include "extensions/scan/settings/settings.h"
#include "net/upstream/client.h"

namespace hansa::scan {

class DatabaseOrigin {
 public:
  // `client` is null if the source is local.
  DatabaseOrigin(const Ports& ports, DatabaseSource source, std::shared_ptr<upstream::Client> client);

  const DatabaseSource& source() const { return source_; }
  // Returns SourceFacts::offered.
  Result<std::optional<std::string>> offered(catalog::Snapshot& view) const;
  io::Task<Result<upstream::FetchedManifest>> manifest();
  // The bytes are not verified. Reading fails with ErrorCode::too_large beyond the size of the layer.
  io::Task<Result<std::shared_ptr<io::ByteSource>>> open(oci::Descriptor layer);

 private:
  upstream::Source at_upstream() const { return {.repository = source_.repository, .background = true}; }

  const Ports& ports_;
  const DatabaseSource source_;
  const std::shared_ptr<upstream::Client> client_;
};

}  // namespace hansa::scan
