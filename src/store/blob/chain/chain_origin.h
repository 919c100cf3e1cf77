// ChainOrigin lets a blob::Fetcher or a pass-through read participate in a distribution chain (chains.h). It supplies
// the bytes of another node of the group, and those of the real origin when the tracker says so. It fails like that
// origin, or with the Reply::origin_error of the owner.
//
// Thread safety: as for blob::BlobOrigin.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "store/blob/chain/receiver.h"
#include "store/blob/fetch/fetcher.h"

namespace hansa::chain {

class ChainOrigin final : public blob::BlobOrigin {
 public:
  struct Options {
    blob::FetchKey key;
    std::shared_ptr<Group> group = nullptr;  // If it is null, all bytes come from the origin.
    std::optional<std::uint64_t> size = std::nullopt;
    // Other nodes read from the staged file in the Fetcher's store, or from a window, which must begin at offset 0.
    // With neither, this node forwards nothing.
    blob::FetchStore* store = nullptr;
    std::shared_ptr<DownloadWindow> window = nullptr;
    // Returns true once a client of this node waits. Null leaves that to FetchStatus::is_urgent.
    std::function<bool()> has_client = nullptr;
    // Returns the pause after so many bytes while no client waits in the chain. May be null.
    std::function<io::Duration(std::size_t)> throttle = nullptr;
    // Is called if the bytes do not match the digest, and no other node of the chain has sent any. May be null.
    std::function<void()> on_wrong_origin = nullptr;
  };
  ChainOrigin(Chains& chains, Options options, std::unique_ptr<blob::BlobOrigin> real_origin);
  ~ChainOrigin() override;

  io::Task<Result<io::Semaphore::Permit>> admit() override { return origin_->admit(); }
  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override;
  io::Task<Result<void>> recover(Error error, blob::FetchStatus status) override;
  void on_partial(std::shared_ptr<blob::PartialBlob> partial) override;
  void on_stored(blob::FetchStatus status) override;

 private:
  class Body;
  bool is_urgent();
  blob::FetchStatus with_urgency_of_chain(blob::FetchStatus status);

  const Options options_;
  const std::unique_ptr<blob::BlobOrigin> origin_;
  const std::shared_ptr<Receiver> receiver_;  // Null without a group.
  std::function<bool()> has_client_;
  bool owner_refused_ = false;
};

}  // namespace hansa::chain
