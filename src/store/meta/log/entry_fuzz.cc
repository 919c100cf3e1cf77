// Checks that no batch, however malformed, stops the state machine or gives it a state that cannot be stored.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "store/meta/log/frame.h"
#include "store/meta/log/state_machine.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa::meta;
  if (size > log::max_batch_payload) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  // The frames get valid checksums, so that the input reaches the decoders of their payloads.
  const auto frame = [input](log::FrameKind kind) { return log::encode_frame(kind, 1, "c", input); };
  static_cast<void>(log::decode_entry(hansa::io::share_bytes(frame(log::FrameKind::entry)), "c").has_value());
  static_cast<void>(log::decode_trim_point(frame(log::FrameKind::trim_point), "c").has_value());
  static_cast<void>(log::decode_state(frame(log::FrameKind::state), "c").has_value());

  log::State state;
  state.node_leases[state.next_node_lease++] = {.nonce = 0, .sequence = 0, .ttl_ms = 1, .format = 1};
  const log::Entry entry = log::make_entry("c", 1, state.position, {&input, 1});
  const auto absent = [](const std::string&) { return hansa::Result<KeyValue>(KeyValue{}); };
  HANSA_ASSERT(log::apply_entries(state, {&entry, 1}, absent), "applying never fails");
  const auto stored = log::decode_state(log::encode_state("c", state), "c");
  HANSA_ASSERT(stored && *stored == state, "the state survives its encoding");
  return 0;
}
