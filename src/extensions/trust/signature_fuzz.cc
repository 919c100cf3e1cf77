// Checks that arbitrary signatures, timestamps and uploaded keys are parsed without a crash.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/crypto/base64.h"
#include "extensions/trust/cosign.h"
#include "extensions/trust/keys.h"
#include "extensions/trust/notation.h"
#include "extensions/trust/timestamp.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace trust = hansa::trust;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const hansa::oci::Descriptor subject{.media_type = std::string(hansa::oci::media_type::image_manifest), .digest = {}};
  static_cast<void>(trust::read_notation(trust::jws_type, input, subject).has_value());
  static_cast<void>(trust::read_notation(trust::cose_type, input, subject).has_value());
  static_cast<void>(trust::read_bundle(input, subject.digest).has_value());
  static_cast<void>(
      trust::read_simple_signing(input, {"AAAA", std::string(input), std::string(input)}, subject.digest).has_value());
  static_cast<void>(trust::stamped_time(input, "signature"));

  // Mutations rarely keep encoded JSON valid, so the input also serves as the plain text of the inner documents.
  const std::string jws = R"({"payload":"e30","signature":"AAAA","header":{"x5c":[]},"protected":")" +
                          hansa::crypto::base64url_encode(input) + R"("})";
  HANSA_ASSERT(!trust::read_notation(trust::jws_type, jws, subject), "an envelope needs a certificate");
  const std::string bundle =
      R"({"dsseEnvelope":{"payloadType":"application/vnd.in-toto+json","signatures":[{"sig":"AAAA"}],"payload":")" +
      hansa::crypto::base64_encode(input) + R"("}})";
  static_cast<void>(trust::read_bundle(bundle, subject.digest).has_value());

  for (const trust::Store store : {trust::Store::cosign, trust::Store::ca}) {
    const auto keys = trust::parse_upload(store, input);
    if (!keys) continue;
    const auto again = trust::parse_upload(store, keys->front().pem());
    HANSA_ASSERT(again && again->front().id == keys->front().id, "a listed key must be accepted again");
  }
  return 0;
}
