// Tests the disk operations that a push starts but does not wait for.
#include "store/blob/disk/background_io.h"

#include <string>

#include "store/blob/disk/testing/fixture.h"

namespace hansa::blob::disk::background_io_test {
namespace {

TEST(BackgroundIo, ALargeUploadFlushesTheDeviceButSyncsItsFileOnlyAtTheEnd) {
  StoreHarness<SimPorts> harness;
  sim::SimDisk& disk = harness.ports().sim_disk;
  const auto staged = await(harness, harness.store().create_staged("a", oci::Algorithm::sha256)).value();
  const auto flushes = disk.calls(sim::Call::sync_directory);
  const auto syncs = disk.calls(sim::Call::sync);
  disk.fail({.call = sim::Call::sync_directory});
  const std::string piece(MiB, 'x');
  for (int count = 0; count < 17; ++count) ASSERT_TRUE(await(harness, staged->append(as_bytes(piece))));
  harness.ports().world.run_until_idle();
  EXPECT_EQ(disk.calls(sim::Call::sync_directory) - flushes, 1U);
  EXPECT_EQ(disk.calls(sim::Call::sync), syncs) << "an early fsync would hide a write error from the final one";
  EXPECT_TRUE(await(harness, harness.store().finish(staged, digest_of(std::string(17 * MiB, 'x')))));
}

TEST(BackgroundIo, PushingALargeBlobAgainStillRepairsIt) {
  StoreHarness<SimPorts> harness;
  const std::string text = sample(MiB + 1);
  ASSERT_TRUE(push(harness, "first", text));
  harness.ports().sim_disk.flip(harness.paths().file(digest_of(text)), 5);
  ASSERT_TRUE(push(harness, "second", text));
  EXPECT_TRUE(read_blob(harness, digest_of(text)).value() == text);
}

TEST(BackgroundIo, FlushesOneAtATime) {
  SimPorts ports;
  BackgroundIo background(ports.disk(), ports.directory());
  const auto before = ports.sim_disk.calls(sim::Call::sync_directory);
  for (std::uint64_t round = 1; round <= 2; ++round) {
    background.flush_device(ports.executor());
    background.flush_device(ports.executor());
    ports.world.run_until_idle();
    EXPECT_EQ(ports.sim_disk.calls(sim::Call::sync_directory) - before, round);
  }
}

}  // namespace
}  // namespace hansa::blob::disk::background_io_test
