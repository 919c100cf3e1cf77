#include "registry/manifest_loader.h"

namespace hansa::registry {

io::Task<Result<std::shared_ptr<const std::string>>> ManifestLoader::load(const oci::RepositoryName& repository,
                                                                          oci::Digest digest, std::uint64_t size,
                                                                          std::string client) {
  if (auto cached = cache_.find(digest)) co_return cached;
  // A fleet that asks for one large manifest would otherwise exhaust the memory limit with copies of it.
  constexpr std::uint64_t max_unshared_size = 8 * KiB;
  const auto read_own = [&] { return read(repository, digest, size, client); };
  if (size <= max_unshared_size) co_return co_await read_own();
  bool led = false;
  const auto lead = [&] {
    led = true;
    return read_own();
  };
  auto shared = co_await reads_.run(repository.text() + "@" + digest.text(), lead);
  if (shared || led || shared.error().code != ErrorCode::too_many) co_return shared;
  co_return co_await read_own();  // The refusal may concern only the quota of another client.
}

io::Task<Result<ManifestLoader::Body>> ManifestLoader::read(const oci::RepositoryName& repository, oci::Digest digest,
                                                            std::uint64_t size, std::string client) {
  auto opened = co_await plane_.open_range({.repository = repository, .digest = digest, .size = size, .length = size});
  if (!opened && opened.error().code == ErrorCode::not_found) {
    co_return make_error(ErrorCode::unavailable, Subject::manifest,
                         "the data of the manifest " + digest.text() + " is currently unavailable");
  }
  if (!opened) co_return opened.error();
  HANSA_CO_TRY(auto body, cache_.allocate(size, std::move(client)));
  const Bytes out(reinterpret_cast<std::byte*>(body->data()), body->size());
  std::size_t offset = 0;
  while (offset < out.size()) {
    HANSA_CO_TRY(const auto count, co_await (*opened)->read(offset, out.subspan(offset)));
    if (count == 0) {
      co_return make_error(ErrorCode::corrupt, Subject::manifest,
                           "the stored manifest " + digest.text() + " is truncated");
    }
    offset += count;
  }
  cache_.insert(digest, body);
  co_return std::shared_ptr<const std::string>(std::move(body));
}

io::Task<Result<oci::Manifest>> parse_manifest_body(std::string media_type, std::shared_ptr<const std::string> body) {
  auto parse = [&media_type, &body] { return oci::parse_manifest(media_type, as_bytes(*body)); };
  co_return co_await offload_if_large(body->size(), std::move(parse));
}

catalog::Weight planning_weight(const oci::Manifest& manifest) {
  constexpr std::size_t max_light_references = 200;
  const std::size_t references = manifest.blobs.size() + manifest.foreign.size() + manifest.children.size();
  return references > max_light_references ? catalog::Weight::heavy : catalog::Weight::light;
}

}  // namespace hansa::registry
