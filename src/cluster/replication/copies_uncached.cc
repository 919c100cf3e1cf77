// Blobs for clients while the own disk has no room for them.
#include "cluster/replication/copies.h"
#include "cluster/replication/copies_parts.h"

namespace hansa::cluster {

// From who has the whole of it: nothing is kept here that could go on where another one breaks off.
io::Task<Result<std::shared_ptr<PassThroughReader>>> Copies::pass_from(io::NodeId source, oci::Digest digest,
                                                                   MemoryBudget::Held place) {
  auto answer = co_await ask(std::move(source), "blob.get", wire::get_arguments(digest, 0, {}));
  if (!answer) co_return of_peer(answer.error());
  HANSA_CO_TRY(const auto size, wire::read_size(answer->result));
  if (size > 0 && answer->body == nullptr) co_return make_error(ErrorCode::disconnected, "the answer has no body");
  if (size == 0 && oci::Digest::compute(digest.algorithm(), {}) != digest) {
    co_return make_error(ErrorCode::invalid, Subject::digest, "a member sent no bytes for a digest that has some");
  }
  co_return std::make_shared<PassThroughReader>(digest, size, std::move(answer->body), options_.stall_limit,
                                            std::move(place));
}

// Small ones, for all who wait for the flight. out_of_space: it is no small one.
io::Task<Result<std::shared_ptr<blob::BlobReader>>> Copies::read_unkept(oci::Digest digest) {
  std::string trouble;
  for (const auto& source : candidates(Purpose::fetch)) {
    auto passing = co_await pass_from(source.id, digest, nullptr);
    if (!passing) {
      if (passing.error().code == ErrorCode::cancelled) co_return std::move(passing).error();
      add_trouble(trouble, source.id, passing.error());
      continue;
    }
    const std::uint64_t size = (*passing)->size();
    if (size > max_unkept_size) {
      co_return make_error(ErrorCode::out_of_space, Subject::blob, "the disk has no room for " + digest.text());
    }
    HANSA_CO_TRY(auto memory, unkept_memory_.take(size, unkept_spare * size));
    auto whole = co_await read_whole(*std::move(passing), std::move(memory));
    if (whole || whole.error().code == ErrorCode::cancelled) co_return whole;
    add_trouble(trouble, source.id, whole.error());
  }
  co_return not_to_be_had(digest, trouble);
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> Copies::pass_through(oci::Digest digest) {
  HANSA_CO_TRY(const auto place, passing_.take(1));
  std::string trouble;
  for (const auto& source : candidates(Purpose::fetch)) {
    auto passing = co_await pass_from(source.id, digest, place);
    if (passing) co_return std::shared_ptr<blob::BlobReader>(*std::move(passing));
    if (passing.error().code == ErrorCode::cancelled) co_return std::move(passing).error();
    add_trouble(trouble, source.id, passing.error());
  }
  co_return not_to_be_had(digest, trouble);
}

}  // namespace hansa::cluster
