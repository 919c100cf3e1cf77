#include "extensions/trust/evidence_reader.h"

#include <optional>
#include <utility>
#include <variant>

#include "extensions/trust/certificate.h"
#include "registry/plane/whole_blob.h"

namespace hansa::trust {
namespace {

constexpr std::size_t cache_entry_overhead = 256;  // The nodes of the list and the map, and the allocator's share.
constexpr std::size_t short_text_memory = 112;     // Of an id or a reason.

std::size_t memory_of(const Evidence& evidence) {
  std::size_t bytes = sizeof(Evidence) + sizeof(Match) + short_text_memory;
  if (const auto* claim = std::get_if<CosignClaim>(&evidence.claim)) {
    bytes += claim->message.capacity() + claim->signature.capacity();
    if (claim->signer) {
      bytes += sizeof(CertifiedSigner) + claim->signer->bundle.capacity() + 2 * max_subject_bytes;
      for (const std::string& der : claim->signer->chain) bytes += der.capacity();
    }
  }
  if (const auto* claim = std::get_if<NotationClaim>(&evidence.claim)) {
    bytes += claim->chain.size() * short_text_memory + claim->signer.capacity() + claim->timestamp.capacity();
  }
  return bytes;
}

}  // namespace

void EvidenceCache::put(std::string key, std::shared_ptr<const Examined> examined) {
  std::size_t bytes = cache_entry_overhead + key.capacity();
  for (const Evidence& evidence : examined->evidence) bytes += memory_of(evidence);
  entries_.put(std::move(key), std::move(examined), bytes);
}

io::Task<Result<Examined>> EvidenceReader::read(const oci::RepositoryName& repository, const Attachment& attachment,
                                                const oci::Descriptor& subject) {
  const Tool tool = tool_of(attachment.format);
  HANSA_CO_TRY(const Blob body, co_await read_blob(repository, attachment.digest, oci::max_manifest_size));
  auto parse_manifest = [&]() -> Result<SignatureLayers> {
    if (!body.content) return body.content.error();
    return read_layers(attachment, *body.content);
  };
  const auto layers = co_await worker_.run(std::move(parse_manifest));
  Examined examined;
  if (!layers) {
    examined.evidence.push_back({.tool = tool, .claim = layers.error()});
    co_return examined;
  }
  examined.truncated = layers->truncated;
  // All signatures of an image under cosign's tag usually have the same payload.
  std::optional<oci::Digest> loaded;
  Blob blob;
  const Result<std::string>& content = blob.content;
  for (const SignatureLayer& layer : layers->list) {
    if (!layer.digest) {
      blob.content = invalid_signature("its manifest is malformed");
    } else if (layer.digest != loaded) {
      HANSA_CO_TRY(blob, co_await read_blob(repository, *layer.digest, max_envelope_bytes));
    }
    loaded = layer.digest;
    auto parse_layer = [&] {
      return content ? read_evidence(attachment.format, layer, *content, subject) : Evidence{tool, content.error()};
    };
    examined.evidence.push_back(co_await worker_.run(std::move(parse_layer)));
  }
  co_return examined;
}

io::Task<Result<EvidenceReader::Blob>> EvidenceReader::read_blob(const oci::RepositoryName& repository,
                                                                 oci::Digest digest, std::size_t limit) {
  // A manifest may name a foreign layer, whose bytes could be those of another repository.
  HANSA_CO_TRY(const auto state, catalog_.read(&catalog::Snapshot::blob, repository, digest));
  if (!state) co_return Blob{make_error(ErrorCode::not_found, "its content is not in the repository")};
  if (state->size <= limit) {
    auto bytes = co_await registry::read_whole_blob(plane_, repository, digest, limit);
    if (bytes) co_return Blob{std::move(bytes)};
    if (bytes.error().code != ErrorCode::too_large) co_return std::move(bytes).error();
  }
  co_return Blob{invalid_signature("it is too large: the limit is " + std::to_string(limit) + " bytes")};
}

}  // namespace hansa::trust
