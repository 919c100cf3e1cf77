#include "registry/registry.h"

namespace hansa::registry {

io::Task<Result<void>> Registry::adopt_blob(auth::Access, oci::RepositoryName, oci::Digest, std::string) {
  co_return make_error(ErrorCode::unsupported, Subject::blob,
                       "this registry cannot import files by hard link; copy them instead");
}

}  // namespace hansa::registry
