"""The load generator: code that runs in Locust's processes, whatever the protocol. Imports only go down this list.

    api             what a script imports; the import attaches swarmproof to Locust
    process         a master, local runner or worker: puts the rest together, and follows Locust's events
    feeds           rows of files and queues for the users
    final_reading   reads back after the load what the users wrote
    scheduling      when users start and requests are due
    fleet           how workers join, and what passes between them and the master
    setups          the `@setup` functions and their values
    rehearsal       Locust's side of `swarmproof try`
    control         the planned times of a load, and the state that the packages above share
    script          observes the script: its exceptions, tasks, users and foreign clients
    startup         what a process is told; the supervisor imports it too
    web_guard       who may use Locust's web UI
    options         the options, and how to read them
    locust_adapter  the only place that patches Locust
    tracking        the live state of greenlets, calls and streams

Requests are made in `swarmproof.client`. The web UI and the reports are reached through `core.features`.
"""
