// dynalite 4.0.0 has exited with an uncaught ECONNRESET during a test run. All tests share it, so it must stay up.
process.on('uncaughtException', (error) => {
  console.error(error)
  if (error.code !== 'ECONNRESET') process.exit(1)
})
