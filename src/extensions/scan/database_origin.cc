#include "extensions/scan/database_origin.h"

#include <cstdint>
#include <utility>

#include "extensions/scan/results/report_reader.h"
#include "registry/consistent_reader.h"
#include "store/blob/reader_body.h"

namespace hansa::scan {
namespace {

class LimitedSource final : public io::ByteSource {
 public:
  LimitedSource(std::shared_ptr<io::ByteSource> source, std::uint64_t limit)
      : source_(std::move(source)), rest_(limit) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_TRY(const std::size_t count, co_await source_->read(out));
    if (count > rest_) co_return make_error(ErrorCode::too_large, "the layer is larger than its manifest says");
    rest_ -= count;
    co_return count;
  }

 private:
  const std::shared_ptr<io::ByteSource> source_;
  std::uint64_t rest_;
};

}  // namespace

DatabaseOrigin::DatabaseOrigin(const Ports& ports, DatabaseSource source, std::shared_ptr<upstream::Client> client)
    : ports_(ports), source_(std::move(source)), client_(std::move(client)) {}

Result<std::optional<std::string>> DatabaseOrigin::offered(catalog::Snapshot& view) const {
  if (client_) return std::optional<std::string>();
  HANSA_TRY(const auto state, registry::resolve_manifest(view, source_.repository, source_.reference));
  return std::optional(state ? state->digest.text() : std::string());
}

io::Task<Result<upstream::FetchedManifest>> DatabaseOrigin::manifest() {
  if (client_) co_return co_await client_->get_manifest(at_upstream(), source_.reference);
  std::optional<catalog::ManifestState> state;
  {
    HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
    HANSA_CO_TRY(state, registry::resolve_manifest(view, source_.repository, source_.reference));
  }
  if (!state) {
    co_return make_error(ErrorCode::not_found, "this registry does not have it yet; push it to the repository " +
                                                   source_.repository.text() + " as " +
                                                   oci::to_string(source_.reference));
  }
  HANSA_CO_TRY(std::string body,
               co_await read_whole_blob(ports_.plane, source_.repository, state->digest, oci::max_manifest_size));
  co_return upstream::FetchedManifest{state->digest, state->media_type, std::move(body)};
}

io::Task<Result<std::shared_ptr<io::ByteSource>>> DatabaseOrigin::open(oci::Descriptor layer) {
  std::shared_ptr<io::ByteSource> body;
  if (client_) {
    HANSA_CO_TRY(auto download, co_await client_->open_blob(at_upstream(), layer.digest, 0));
    body = std::move(download.body);
  } else {
    HANSA_CO_TRY(auto reader, co_await ports_.plane.open(source_.repository, layer.digest));
    body = std::make_shared<blob::ReaderBody>(std::move(reader), 0);
  }
  co_return std::shared_ptr<io::ByteSource>(std::make_shared<LimitedSource>(std::move(body), layer.size));
}

}  // namespace hansa::scan
