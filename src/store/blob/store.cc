#include "store/blob/store.h"

namespace hansa::blob {

io::Task<Result<std::shared_ptr<StagedBlob>>> BlobStore::adopt_staged(std::string, std::string, oci::Algorithm) {
  co_return make_error(ErrorCode::unsupported, Subject::blob, "this blob store does not support hard links");
}

io::Task<Result<void>> BlobStore::check_space(std::uint64_t) {
  co_return {};
}

io::Task<Result<std::shared_ptr<StagedBlob>>> BlobStore::reserve_staged(std::string id, oci::Algorithm algorithm) {
  return create_staged(std::move(id), algorithm);
}

io::Task<Result<DurabilityReceipt>> BlobStore::finish_with(std::shared_ptr<StagedBlob> staged, std::string last,
                                                           oci::Digest expected) {
  HANSA_CO_RETURN_IF_ERROR(co_await staged->append(as_bytes(last)));
  co_return co_await finish(std::move(staged), std::move(expected));
}

}  // namespace hansa::blob
