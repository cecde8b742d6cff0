-- Prints what the harness makes of each script on standard input. A byte 1 ends each script and each answer.
local harness = assert(loadfile("testdata/harness.lua"))(arg[1])
for script in io.read("*a"):gmatch("([^\1]*)\1") do
	io.write(harness.parse(script), "\1")
end
