// Package shelltest tests the shell parser of the Slurm plugin, which reads users' scripts while slurmctld holds its
// locks. It needs no Slurm: the tests run the plugin in gopher-lua, and compare it with mvdan.cc/sh.
//
// Slurm is built against whichever of Lua 5.1 to 5.4 a machine has. gopher-lua is a Lua 5.1 without the pattern %f,
// so a long test gives the same scripts to the real 5.1 and 5.4. Package schedulertest tests the whole plugin.
//
// Start reading at TestTheParserFindsTheCommandsOfGeneratedScripts.
package shelltest
