#include "store/meta/log/frame.h"

#include <fmt/core.h>

#include "base/crypto/digest.h"
#include "store/meta/log/store.h"

namespace hansa::meta::log {
namespace {

constexpr std::string_view frame_magic = "HNSA";

std::string checksum_of(std::string_view bytes) {
  crypto::Sha256 hash;
  hash.add(as_bytes(bytes));
  return hash.finish();
}

}  // namespace

Encoder& Encoder::number(std::uint64_t value, int bytes) {
  for (int shift = 8 * (bytes - 1); shift >= 0; shift -= 8) bytes_ += static_cast<char>((value >> shift) & 0xff);
  return *this;
}

std::string_view Decoder::raw(std::size_t size) {
  if (size > rest_.size()) failed_ = true;
  if (failed_) return {};
  const std::string_view bytes = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return bytes;
}

std::uint64_t Decoder::number(std::size_t bytes) {
  std::uint64_t value = 0;
  for (const char byte : raw(bytes)) value = (value << 8) | static_cast<unsigned char>(byte);
  return value;
}

std::string encode_frame(FrameKind kind, std::uint32_t format, std::string_view cluster_id, std::string_view payload) {
  std::string bytes =
      Encoder().raw(frame_magic).u8(std::to_underlying(kind)).u32(format).text(cluster_id).raw(payload).take();
  bytes += checksum_of(bytes);
  return bytes;
}

Result<Frame> decode_frame(std::string_view bytes, FrameKind kind, std::string_view cluster_id) {
  if (bytes.size() < crypto::sha256_bytes) return make_error(ErrorCode::corrupt, "it is truncated");
  const std::string_view body = bytes.substr(0, bytes.size() - crypto::sha256_bytes);
  if (checksum_of(body) != frame_hash(bytes)) return make_error(ErrorCode::corrupt, "its checksum is wrong");
  Decoder in(body);
  if (in.raw(frame_magic.size()) != frame_magic || in.u8() != std::to_underlying(kind)) return malformed_error();
  const std::uint32_t format = in.u32();
  if (in.view() != cluster_id) return make_error(ErrorCode::corrupt, "it belongs to another cluster");
  if (format > newest_format) return newer_format_error(format);
  return Frame{.format = format, .payload = in.rest()};
}

std::string frame_hash(std::string_view bytes) {
  return std::string(bytes.substr(bytes.size() - crypto::sha256_bytes));
}

Error malformed_error() {
  return make_error(ErrorCode::corrupt, "its content is malformed");
}

Error newer_format_error(std::uint32_t format) {
  return make_error(ErrorCode::unsupported, fmt::format("the cluster's metadata has format {}, but this version "
                                                        "supports formats up to {}; upgrade Hansa on this node",
                                                        format, newest_format));
}

}  // namespace hansa::meta::log
